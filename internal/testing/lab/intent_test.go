package lab

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// TestDisabledStaysOff disables one of two VMs, cuts all cluster links, restores them, and then
// kills every cmand. Only the enabled VM comes back.
func TestDisabledStaysOff(t *testing.T) {
	prereq.Long(t)
	const limit = 2 * time.Minute
	r := newRig(t, 3)
	r.devices = func(h *Host) string { return ipmi("power-"+h.Name, h.PowerAddress(), "") }
	r.node = func(h *Host) string { // the delay lets a slow node rejoin before it is fenced
		return fmt.Sprintf(`<fence><method name="power"><device name="power-%s" delay="60"/></method></fence>`, h.Name)
	}
	r.form(t, r.host1, r.host2)
	run(t, r.host1, "clusvcadm", "-d", "vm:vm1")
	disabledAt := time.Now()
	onAll := func(do func(*Host) error) {
		t.Helper()
		for _, h := range r.Hosts {
			if err := do(h); err != nil {
				t.Fatal(err)
			}
		}
	}
	staysOff := func(event string) {
		t.Helper()
		r.awaitMembers(t, limit, r.Hosts...)
		awaitService(t, limit, "vm:vm2", "started "+r.host2.ClusterName(), r.Hosts...)
		awaitService(t, limit, "vm:vm1", "disabled", r.Hosts...)
		for _, h := range r.Hosts {
			if at, err := h.Started("vm1"); err == nil && at.After(disabledAt) {
				t.Fatalf("after %s, the disabled VM started on %s", event, h.Name)
			}
		}
	}

	onAll(func(h *Host) error { return h.Cut(t.Context(), Cluster) })
	eventually(t, limit, "all nodes lose quorum", func() string {
		for _, h := range r.Hosts {
			if out := try(t, h, "clustat", "-Q"); out.Exit == 0 {
				return h.Name + " is quorate"
			}
		}
		return ""
	})
	onAll(func(h *Host) error { return h.Mend(t.Context(), Cluster) })
	staysOff("quorum loss")

	for _, h := range r.Hosts {
		h.Signal(syscall.SIGKILL, Named("cmand"))
	}
	onAll(func(h *Host) error { return h.Start(t.Context(), "cmand") })
	staysOff("a restart of all daemons")
}
