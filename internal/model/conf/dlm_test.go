package conf

import (
	"slices"
	"strings"
	"testing"
)

func TestDLM(t *testing.T) {
	for elements, wanted := range map[string]bool{
		``: false, `<dlm/>`: true, `<clvmd/>`: true, `<gfs_controld/>`: true, `<dlm enable_fencing="0"/>`: true,
		`<rm><resources><clusterfs device="/dev/a" fstype="gfs2"/></resources></rm>`:  true,
		`<rm><resources><clusterfs device="/dev/a" fstype="ocfs2"/></resources></rm>`: false,
	} {
		d, err := Parse("c", []byte(`<cluster name="a" config_version="1"><clusternodes><clusternode name="n" nodeid="1"/></clusternodes>`+elements+`</cluster>`))
		if err != nil {
			t.Fatal(err)
		}
		c, faults := d.Config()
		refused := slices.ContainsFunc(faults, func(f Fault) bool { return f.Severity == Unpushable })
		if c.DLM.Wanted != wanted || refused != strings.Contains(elements, "enable_fencing") || len(faults.Errors()) > 0 {
			t.Errorf("%s: wanted %v, faults %v", elements, c.DLM.Wanted, faults)
		}
	}
}
