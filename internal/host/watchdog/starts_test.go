package watchdog

import (
	"path/filepath"
	"testing"
	"time"

	"fangnetz/internal/host/qemuproc"
)

func TestUnansweredStartCostsItsHost(t *testing.T) {
	for name, c := range map[string]struct {
		vm            string
		ended, resets bool
	}{
		"blocked":              {vm: "web", resets: true},
		"ended without cmand":  {vm: "web", ended: true},
		"no longer configured": {vm: "other"},
	} {
		dir := shortDir(t)
		returned, err := (&qemuproc.Starts{RunDir: dir}).Begin(c.vm, "test:///", false)
		if err != nil {
			t.Fatal(err)
		}
		returned(false)
		s := serveOn(t, filepath.Join(dir, "s"), nil, func(o *Options) { o.StartEnded = func(string, qemuproc.Mark) bool { return c.ended } })
		client, _ := s.client(t)
		configure(t, client, Config{VMs: []string{"web"}, Timeout: 2 * time.Second}, Armed{})
		await(t, "it has decided", func() bool { return len(s.reboots) > 0 || s.logged.has("no reboot is needed") })
		if reset := len(s.reboots) > 0; reset != c.resets {
			t.Errorf("%s: reset is %v", name, reset)
		}
	}
}
