package diskuse

import (
	"errors"
	"os"
	"testing"

	"fangnetz/internal/model/domxml"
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
