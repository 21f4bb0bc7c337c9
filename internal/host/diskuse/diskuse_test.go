package diskuse

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/sys/blockdev"
)

func TestConflicts(t *testing.T) {
	dir := t.TempDir()
	if err := errors.Join(os.WriteFile(dir+"/a", nil, 0o600), os.Symlink("a", dir+"/link")); err != nil {
		t.Fatal(err)
	}
	file := func(name string) string { return "<source file='" + dir + "/" + name + "'/>" }
	overlay := func(name string) string { return file(name) + "<backingStore>" + file("a") + "</backingStore>" }
	export := func(protocol, host string) string {
		return "<source protocol='" + protocol + "' name='x/1'><host name='" + host + "'/></source>"
	}
	vm := func(disk string) VM {
		d, err := domxml.Parse("<domain><devices><disk>" + disk + "<target dev='vda'/></disk></devices></domain>")
		if err != nil {
			t.Fatal(err)
		}
		return Of(d, Resolve)
	}
	for name, c := range map[string]struct {
		a, b string
		want bool
	}{
		"same file":         {file("a"), file("a"), true},
		"link":              {file("a"), file("link"), true},
		"other file":        {file("a"), file("b"), false},
		"shareable in one":  {file("a") + "<shareable/>", file("a"), true},
		"shareable in both": {file("a") + "<shareable/>", file("a") + "<shareable/>", false},
		"read-only":         {file("a") + "<readonly/>", file("a"), false},
		"common template":   {overlay("b"), overlay("c"), false},
		"running template":  {overlay("b"), file("a"), true},
		"two iSCSI portals": {export("iscsi", "one"), export("iscsi", "two"), true},
		"two NBD servers":   {export("nbd", "one"), export("nbd", "two"), false},
		"no media":          {"", "", false},
	} {
		if a, b := vm(c.a), vm(c.b); a.Conflicts()(b) != c.want || b.Conflicts()(a) != c.want {
			t.Errorf("%s: %+v and %+v; want conflict = %v", name, a, b, c.want)
		}
	}
}

func TestDevicesAreComparedByIdentity(t *testing.T) {
	for name, c := range map[string]struct {
		nameA, nameB string
		idA, idB     blockdev.ID
		apart, want  bool
	}{
		"two names of a LUN":        {"/dev/none/a", "/dev/none/b", "31", "31", true, true},
		"its partition":             {"/dev/none/a", "/dev/none/b", "31", "31 partition 1", false, true},
		"two partitions":            {"/dev/none/a", "/dev/none/b", "31 partition 2", "31 partition 1", false, false},
		"two LUNs with one name":    {"/dev/none/a", "/dev/none/a", "31", "32", false, false},
		"one identity is missing":   {"/dev/none/a", "/dev/none/a", "31", "", false, true},
		"both are missing":          {"/dev/none/a", "/dev/none/b", "", "", false, false},
		"each host has its own":     {"/dev/none/a", "/dev/none/a", "", "", true, false},
		"DRBD is the same on both":  {"/dev/drbd99", "/dev/drbd99", "", "", true, true},
		"so is a file on the share": {"/share/a", "/share/a", "", "", true, true},
	} {
		a := VM{Service: "vm:a", Name: "a", Nodes: []cluster.NodeID{1}, Images: []Image{{Names: []string{c.nameA}, Device: c.idA}}}
		b := VM{Service: "vm:b", Name: "b", Nodes: []cluster.NodeID{1, 2}, Images: []Image{{Names: []string{c.nameB}, Device: c.idB}}}
		if c.apart {
			b.Nodes = b.Nodes[1:]
		}
		if all := AllRivals([]VM{a, b}); a.Conflicts()(b) != c.want || b.Conflicts()(a) != c.want || (len(all) == 2) != c.want {
			t.Errorf("%s: rivals %v; want conflict = %v", name, all, c.want)
		}
	}
}

func TestCommonVariableStore(t *testing.T) {
	vm := func(name, store string, nodes ...cluster.NodeID) VM {
		d, err := domxml.Parse("<domain><name>" + name + "</name><os><nvram>" + store + "</nvram></os></domain>")
		if err != nil {
			t.Fatal(err)
		}
		vm := Of(d, Resolve)
		vm.Service, vm.Nodes = "vm:"+name, nodes
		return vm
	}
	renamed, web := vm("old", "/nvram/web_VARS.fd", 1, 2), vm("web", "/nvram/web_VARS.fd", 1, 2)
	web.Images[0].Away = true
	all := []VM{renamed, web, vm("db", "/nvram/db_VARS.fd", 1, 2), vm("apart", "/nvram/db_VARS.fd", 3)}
	// The VM whose store is on this node may restart here.
	if got := fmt.Sprint(AllRivals(all), web.Rivals(all), renamed.Rivals(all)); got != "map[vm:web:[vm:old]] [vm:old] []" {
		t.Errorf("the rivals are %s", got)
	}
}
