package confcheck

import (
	"os"
	"strings"
	"testing"

	"fangnetz/internal/model/conf"
)

func TestMissingKey(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{"key": "k", "empty": "", "new" + conf.PendingKeySuffix: "k"} {
		if err := os.WriteFile(dir+"/"+name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for name, want := range map[string]string{"key": "", "new": "", "none": "does not exist", "empty": "is empty", ".": "is a directory"} {
		doc, err := conf.Parse("c", []byte(`<cluster name="a" config_version="2">
<cman keyfile="`+dir+"/"+name+`"/><clusternodes><clusternode name="a" nodeid="1"/><clusternode name="b" nodeid="2"/></clusternodes></cluster>`))
		if err != nil {
			t.Fatal(err)
		}
		c, _ := doc.Config()
		for severity, active := range map[conf.Severity]*conf.Config{conf.Unpushable: nil, conf.Warning: c} {
			got := missingKey(doc, c, active)
			reported := len(got) == 1 && got[0].Line == 2 && got[0].Severity == severity && strings.Contains(got[0].Message, want)
			if want == "" && len(got) > 0 || want != "" && !reported {
				t.Errorf("%s: %v; want %q", name, got, want)
			}
		}
	}
}
