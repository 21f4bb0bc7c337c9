package lab

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// guestPair is a pair with three Linux guests that run the real qemu-guest-agent.
type guestPair struct {
	*witnessPair
	dir string
}

var agentGuests = []string{"dc", "db", "app"}

// newGuestPair starts the cluster with the given <vm> elements. Each guest has a display and a network interface,
// whose driver is in its root directory.
func newGuestPair(t *testing.T, vms string) guestPair {
	prereq.Programs(t, "qemu-ga")
	p := guestPair{newWitnessPair(t), sharePath("pair")}
	const devices = "<video><model type='vga'/></video><interface type='ethernet'><model type='virtio'/><rom enabled='no'/></interface>"
	shell(t, p.host1, "mkdir /root/net; dpkg-deb --fsys-tarfile "+cacheDir+"/kernel.deb | tar -xC /root/net --wildcards --xform 's,.*/,,' '*failover.ko*' '*/virtio_net.ko*'")
	for _, name := range agentGuests {
		shell(t, p.host1, "rm -rf /root/fs.img /root/agent; cp -r /root/net /root/agent; mkdir "+p.dir+"/"+name)
		defineAgentGuest(t, p.host1, name, p.dir+"/"+name)
		shell(t, p.host1, fmt.Sprintf(`sed "s,</devices>,%s&," /root/%s.xml | virsh define /dev/stdin`, devices, name))
	}
	p.configure(t)
	for _, h := range p.Hosts {
		run(t, h, "sed", "-i", "s|</rm>|"+vms+"&|", confFile)
	}
	p.bringUp(t, p.Hosts...)
	p.awaitWhole(t)
	return p
}

// owner waits until a guest is started and its agent answers, and returns its host.
func (p guestPair) owner(t *testing.T, name string) (owner *Host) {
	t.Helper()
	eventually(t, witnessDeadline, "the agent of "+name+" answers", func() string {
		for _, owner = range p.Hosts {
			if owner.On() && try(t, owner, "virsh", "qemu-agent-command", name, "--timeout", "5", `{"execute":"guest-ping"}`).Exit == 0 {
				return ""
			}
		}
		time.Sleep(time.Second)
		return "it does not"
	})
	awaitService(t, vmDeadline, "vm:"+name, "started "+owner.ClusterName(), owner)
	return owner
}

// inGuest begins a script in a guest after a second, and returns the guest's host.
func (p guestPair) inGuest(t *testing.T, name, script string) *Host {
	t.Helper()
	h := p.owner(t, name)
	run(t, h, "virsh", "qemu-agent-command", name, fmt.Sprintf(`{"execute":"guest-exec","arguments":{"path":"/bin/sh","arg":["-c",%q]}}`, "sleep 1; "+script))
	return h
}

// timedEntry is an element of clustat --history --json.
type timedEntry struct {
	entry
	Service, By  string
	Began, Ended float64
}

// entriesOf returns the history entries of one kind for a VM, oldest first.
func entriesOf(t *testing.T, h *Host, name, what string) []timedEntry {
	t.Helper()
	var d struct{ History []timedEntry }
	must(t, json.Unmarshal([]byte(run(t, h, "clustat", "--history", "--json")), &d))
	return slices.DeleteFunc(d.History, func(e timedEntry) bool { return e.Service != "vm:"+name || e.What != what })
}

// awaitEntry waits for such an entry that has ended after a time.
func awaitEntry(t *testing.T, h *Host, name, what string, after time.Time) (found timedEntry) {
	t.Helper()
	eventually(t, 4*time.Minute, "the history has "+what+" of "+name, func() string {
		for _, found = range entriesOf(t, h, name, what) {
			if found.end().After(after) {
				return ""
			}
		}
		time.Sleep(time.Second)
		return run(t, h, "clustat", "--history")
	})
	return found
}

func (e timedEntry) end() time.Time { return time.UnixMilli(int64(e.Ended * 1000)) }

func (p guestPair) wantRecoveries(t *testing.T, name string, want int) {
	t.Helper()
	if got := entriesOf(t, p.host1, name, "recover"); len(got) != want {
		t.Fatalf("the recoveries of %s are %+v; want %d", name, got, want)
	}
}
