package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"fangnetz/internal/host/storage"
)

func TestEdits(t *testing.T) {
	file := filepath.Join(t.TempDir(), "lvm.conf")
	if err := os.WriteFile(file, []byte("global { use_lvmlockd = 0 }"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ args, value, complaint string }{
		{"--enable-cluster", "1", ""},
		{"", "1", "expected either"},
		{"--enable-cluster --disable-cluster", "1", "expected either"},
		{"--disable-cluster --startstopservices", "1", "requires --services"},
		{"--disable-cluster now", "1", `"now"`},
		{"--enable-halvm", "0", ""},
	} {
		var out strings.Builder
		status := run(storage.Host{}, append([]string{"lvmconf", "--file", file}, strings.Fields(c.args)...), &out, &out)
		text, _ := os.ReadFile(file)
		if (status == 0) != (c.complaint == "") || !strings.Contains(out.String(), c.complaint) || string(text) != "global { use_lvmlockd = "+c.value+" }" {
			t.Errorf("%s: status %d, output %q, file %q", c.args, status, out.String(), text)
		}
	}
}
