package conf

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

func withVMs(version int, vms string) string {
	return fmt.Sprintf(`<cluster name="a" config_version="%d"><clusternodes><clusternode name="n1" nodeid="1"/></clusternodes><rm>%s</rm></cluster>`, version, vms)
}

func TestMarker(t *testing.T) {
	text, other := []byte("text"), []byte("other")
	pending, installed := Marker{Sum(text), "everywhere", "base=b"}, Marker{"installed=" + Sum(text)}
	if !pending.Pending(text) || pending.Pending(other) || pending.Installed(text) || !installed.Installed(text) || installed.Installed(other) || installed.Pending(text) {
		t.Error("a marker describes the wrong text, or the wrong kind")
	}
	if pending.Base(text) != "b" || pending.Base(other) != Sum(other) || (Marker{Sum(text)}).Base(text) != Sum(text) {
		t.Error("only the pending edit has the marker's base")
	}
}

func TestLostEdit(t *testing.T) {
	const web, db = `<vm name="web"/>`, `<vm name="db"/>`
	restarts := func(n int) string {
		return fmt.Sprintf(`<vm name="web" max_restarts="%d" restart_expire_time="60"/>`, n)
	}
	for name, tc := range map[string]struct{ active, file, marker, next, want string }{
		"no edit":                {web, withVMs(5, web), "", db, "[]"},
		"a pending edit":         {web, withVMs(6, web+db), " ", web, "[vm:db added]"},
		"a manual edit":          {web, withVMs(5, web+db), "", web, "[vm:db added]"},
		"an edit on all nodes":   {web, withVMs(6, web+db), " everywhere", web, "[vm:db added]"},
		"the update has it":      {web, withVMs(6, web+db), " ", web + db + `<vm name="mail"/>`, "[]"},
		"an older file":          {web + db, withVMs(4, web), "", web + db, "[]"},
		"not well-formed":        {web, "<clus", "", web, "[cluster.conf: an edit that is not well-formed]"},
		"another value":          {restarts(1), withVMs(6, restarts(2)), " ", restarts(3), "[vm:web: max_restarts 1 -> 2]"},
		"its object is removed":  {restarts(1), withVMs(6, restarts(2)), " ", "", "[vm:web: max_restarts 1 -> 2]"},
		"continued on all nodes": {restarts(1), withVMs(6, restarts(2)), " everywhere", restarts(3), "[]"},
	} {
		path := filepath.Join(t.TempDir(), "cluster.conf")
		marker := ""
		if tc.marker != "" {
			marker = Sum([]byte(tc.file)) + tc.marker
		}
		if err := errors.Join(os.WriteFile(path, []byte(tc.file), 0o600), os.WriteFile(PendingEditFile(path), []byte(marker), 0o600)); err != nil {
			t.Fatal(err)
		}
		if _, lost := LostEdit(path, []byte(withVMs(5, tc.active)), []byte(withVMs(7, tc.next))); fmt.Sprint(lost) != tc.want {
			t.Errorf("%s: lost are %v; want %s", name, lost, tc.want)
		}
	}
}
