package lab

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// TestPlannedStop stops two empty nodes of three. The guest of the third one must complete its
// shutdown, and run again when quorum returns. vmtest/shutdown.md covers systemd and slow guests.
func TestPlannedStop(t *testing.T) {
	prereq.Long(t)
	const limit = time.Minute
	r := newRig(t, 3)
	r.devices = func(h *Host) string { return ipmi("power-"+h.Name, h.PowerAddress(), "") }
	r.node = func(h *Host) string {
		return fmt.Sprintf(`<fence><method name="power"><device name="power-%s"/></method></fence>`, h.Name)
	}
	r.form(t, r.host1)
	began := time.Now()

	run(t, r.Hosts[2], "cman_tool", "leave", "-w", "-t", "60")
	if out := run(t, r.host2, "cman_tool", "leave", "dry-run"); !strings.Contains(out, "no quorum") || !strings.Contains(out, "vm:vm1") {
		t.Errorf("cman_tool leave dry-run = %q; want a warning that names vm:vm1", out)
	}
	run(t, r.host2, "cman_tool", "leave", "-w", "-t", "60")
	if text, err := r.host1.ConsoleText("vm1"); err != nil || !strings.Contains(text, "power button") {
		t.Fatalf("vm1 had not shut down when host2 left: %v", err)
	}
	eventually(t, limit, "host2's cmand and corosync end", func() string {
		if left := len(r.host2.Processes(Named("cmand"))) + len(r.host2.Processes(Named("corosync"))); left > 0 {
			return fmt.Sprint(left, " still run")
		}
		return ""
	})

	restarted := time.Now()
	if err := r.host2.Start(t.Context(), "cmand"); err != nil {
		t.Fatal(err)
	}
	awaitService(t, limit, "vm:vm1", "started "+r.host1.ClusterName(), r.host1, r.host2)
	if at, err := r.host1.Started("vm1"); err != nil || at.Before(restarted) {
		t.Errorf("vm1 started at %v, before quorum returned at %v: %v", at, restarted, err)
	}
	if history := run(t, r.host1, "clustat", "--history", "vm:vm1"); strings.Contains(history, "destroy") {
		t.Errorf("vm1 was destroyed:\n%s", history)
	}
	r.notFenced(t, began)
}
