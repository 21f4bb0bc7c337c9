package doctor

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"fangnetz/internal/model/conf"
)

func TestOldCode(t *testing.T) {
	const maps = "7f00-7f01 r-xp 00000000 fe:01 12    /usr/lib/libc.so.6 (deleted)\n"
	h := Host{Root: t.TempDir(), Conf: &conf.Config{}, Node: &conf.Node{Name: "n1"}}
	findings := func() (texts string) {
		for _, f := range examine(t.Context(), h, []check{{"old code", oldCode}}, checkTime).Findings {
			texts += f.Severity + ": " + f.Text + " # " + f.Command + "\n"
		}
		return texts
	}
	if got := findings(); got != "" {
		t.Errorf("findings of a current host = %q; want none", got)
	}
	for name, text := range map[string]string{"run/reboot-required": "",
		"proc/2/comm": "corosync", "proc/2/maps": maps, "proc/3/comm": "cmand-watchdog", "proc/3/maps": maps,
		"proc/4/comm": "qemu-kvm", "proc/4/maps": maps, "proc/4/cmdline": "qemu-kvm\x00-name\x00guest=web\x00"} {
		path := filepath.Join(h.Root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got := findings()
	for _, want := range []string{"warning: the node needs a reboot: /run/reboot-required exists", "clusvcadm --reboot n1",
		"corosync (process 2) runs old code: it maps the deleted /usr/lib/libc.so.6", "the watchdog process (process 3)", "QEMU of web (process 4)"} {
		if !strings.Contains(got, want) {
			t.Errorf("the findings lack %q:\n%s", want, got)
		}
	}
}
