package confcheck

import (
	"context"
	"net"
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
		for _, on := range []struct {
			host     string
			active   *conf.Config
			severity conf.Severity
		}{{"a", nil, conf.Unpushable}, {"a", c, conf.Warning}, {"workstation", nil, conf.Warning}} {
			h := &Host{Root: "/", Name: func() (string, error) { return on.host, nil }, Addresses: net.InterfaceAddrs,
				Resolve: func(context.Context, string) ([]string, error) { return nil, nil }}
			got := h.missingKey(t.Context(), doc, c, on.active)
			reported := len(got) == 1 && got[0].Line == 2 && got[0].Severity == on.severity && strings.Contains(got[0].Message, want)
			if want == "" && len(got) > 0 || want != "" && !reported {
				t.Errorf("%s: %v; want %q", name, got, want)
			}
		}
	}
}
