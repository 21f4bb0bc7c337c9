package lab

import (
	"fmt"
	"regexp"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// TestSCSIKeysSurviveNodeRemoval removes the first of four nodes, then fences the last with
// the real fence_scsi on a stub disk. Positional keys would fence host3 instead.
func TestSCSIKeysSurviveNodeRemoval(t *testing.T) {
	prereq.Long(t)
	r := newRig(t, 4)
	disk := newStubDisk(t, r.Hosts)
	r.devices = func(h *Host) string {
		if h != r.host1 {
			return ""
		}
		return fmt.Sprintf(`<fencedevice name="disk" agent="fence_scsi" devices=%q sg_persist_path=%q sg_turs_path=%q/>`, stubDevice, stubPersist, stubTurs)
	}
	r.node = func(*Host) string {
		return `<fence><method name="fabric"><device name="disk"/></method></fence><unfence><device name="disk" action="on"/></unfence>`
	}
	awaitRegistered := func(want string) {
		t.Helper()
		eventually(t, 2*time.Minute, want+" are registered", func() string {
			if got := disk.registered(); got != want {
				return "registered: " + got
			}
			return ""
		})
	}
	r.form(t)
	awaitRegistered("host1 host2 host3 host4")
	// Earlier releases let the agent derive the key. It must find the one that cmand passed.
	victim := r.Host("host4")
	run(t, r.host2, "fence_scsi", "-o", "status", "-n", victim.ClusterName(), "-d", stubDevice, "--sg_persist-path", stubPersist, "--sg_turs-path", stubTurs)

	run(t, r.host1, "cman_tool", "leave")
	r.awaitMembers(t, time.Minute, r.Hosts[1:]...)
	next := regexp.MustCompile(`.*<clusternode name="host1.*\n`).ReplaceAllString(r.text(2), "")
	if err := r.host2.WriteFile("/root/next.conf", next, 0o640); err != nil {
		t.Fatal(err)
	}
	run(t, r.host2, "ccs_tool", "update", "/root/next.conf")
	awaitShell(t, r.host2, "corosync-cmapctl -g nodelist.node.0.nodeid | grep '= 2$'")
	victim.Signal(syscall.SIGKILL, Named("corosync"))
	awaitRegistered("host1 host2 host3") // a clean leave does not unregister host1
}

// awaitShell repeats a shell command until it succeeds.
func awaitShell(t *testing.T, h *Host, command string) {
	t.Helper()
	eventually(t, time.Minute, command+" succeeds on "+h.Name, func() string {
		if err := try(t, h, "sh", "-c", command).Err(); err != nil {
			return err.Error()
		}
		return ""
	})
}
