package vmrecord

import (
	"strings"
	"testing"
)

func TestCheckFormer(t *testing.T) {
	resolve := strings.NewReplacer("/link", "").Replace
	for disks, refused := range map[string]bool{
		"vda=/new": false, "vda=/third": false, "vda=/new vdb=/old": false, "vda=/link/new vdb=/old": false,
		"vda=/overlay,/new vdb=/old": false, "vda=/third readonly=/old": false,
		"vda=/old": true, "sda=/old": true, "vda=/link/old": true, "vda=/old readonly=/new": true,
	} {
		err := CheckFormer(domainWith(t, disks).Domain, []Disk{{Target: "vda", Source: "/new"}}, []string{"/old"}, resolve)
		if (err != nil) != refused {
			t.Errorf("%s: %v; want a refusal = %v", disks, err, refused)
		}
	}
}

func TestFormerImagesOfAVMWithoutFile(t *testing.T) {
	old := domainWith(t, "vda=/old").String()
	c := Copy{Record: Record{Definition: old, Disks: []Disk{{Target: "vda", Source: "/new"}}, File: FileState{Former: []string{"/old"}}}}
	for _, file := range []XMLFile{{}, {Text: old}} {
		if r, err := c.ForFile(file, 1); err != nil || len(r.File.Former) != 1 || r.Disks[0].Outdated != "/old" {
			t.Errorf("file %q: %+v, %v; want /old as a former image", file.Text, r, err)
		}
	}
}
