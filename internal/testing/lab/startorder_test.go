package lab

import (
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// TestStartOrder runs a chain of three guests through a cold start, the guest requests, a failover and a planned stop.
func TestStartOrder(t *testing.T) {
	prereq.Long(t)
	flag, began := sharePath("pair")+"/db-ready", time.Now()
	p := newGuestPair(t, `<vm name="app" after="vm:dc,vm:db" guest_shutdown="disable"/>`+
		`<vm name="db" after="vm:dc" ready_program="rm `+flag+`"/><vm name="dc" ready="agent" ready_delay="2"/>`)
	chain := func(t *testing.T, h *Host, since time.Time) {
		awaitEntry(t, h, "db", "start", since)
		wantOutput(t, h, "clustat --json | tr -d ' \n'; clustat --history", `"waits_for":["vm:db"]`, "waits for vm:dc, vm:db")
		run(t, h, "touch", flag)
		for i, name := range agentGuests[1:] {
			ready := awaitEntry(t, h, agentGuests[i], "ready", since)
			started, err := p.owner(t, name).Started(name)
			t.Logf("%s starts %v after %s is ready", name, started.Sub(ready.end()), agentGuests[i])
			if err != nil || ready.Result != "Success" || started.Before(ready.end()) {
				t.Fatalf("%s has started at %v (%v); want that after %+v", name, started, err, ready)
			}
		}
	}
	p.step(t, "cold start", func(t *testing.T) { chain(t, p.host1, began) })
	p.step(t, "requests", p.pressButtons)
	p.step(t, "guest shutdown", p.shutDownFromInside)
	p.step(t, "failover", func(t *testing.T) {
		for _, name := range agentGuests {
			p.owner(t, name)
			run(t, p.host1, "clusvcadm", "-M", "vm:"+name, "-m", p.host1.ClusterName())
		}
		cut := time.Now()
		must(t, p.host1.PowerOff())
		chain(t, p.host2, cut)
	})
	p.step(t, "planned stop", func(t *testing.T) {
		run(t, p.host2, "cman_tool", "leave", "force", "-w")
		var previous time.Time
		for _, name := range []string{"app", "db", "dc"} {
			ended, err := p.host2.lastLogged(name, "shutting down, reason=shutdown")
			if err != nil || !ended.After(previous) {
				t.Fatalf("%s has shut down at %v (%v), and its successor at %v", name, ended, err, previous)
			}
			previous = ended
		}
	})
}

// pressButtons makes each request on the node that does not run the guest.
func (p guestPair) pressButtons(t *testing.T) {
	owner := p.owner(t, "app")
	other := p.peer(owner)
	lastBoot := func() string { return run(t, owner, "sh", "-c", "grep -a 'seq=1\\b' "+consoleFile("app")+" | tail -1") }
	wantOutput(t, other, "clusvcadm --pause app && clusvcadm --pause app && clustat --json", "paused by root@"+other.ClusterName())
	wantOutput(t, owner, "virsh domstate app", "paused")
	wantFailure(t, other, "clusvcadm --reset app", "Failure")
	before := lastBoot()
	shell(t, other, "clusvcadm --resume app && clusvcadm --reset app")
	eventually(t, vmDeadline, "the guest boots again", func() string {
		if time.Sleep(time.Second); lastBoot() == before {
			return "it has not"
		}
		return ""
	})
	p.inGuest(t, "app", "rm /bin/poweroff; killall -STOP dd; echo deaf >/dev/console")
	awaitScript(t, owner, "grep -a deaf "+consoleFile("app"))
	disable := inBackground(t, other, "clusvcadm -d vm:app")
	awaitStatus(t, other, `"stopping"`)
	shell(t, other, "clusvcadm --force-off app")
	must(t, disable().Err())
	for _, verb := range []string{"pause", "resume", "reset", "force-off"} {
		if all := entriesOf(t, owner, "app", verb); len(all) == 0 || all[0].By != "root@"+other.ClusterName() {
			t.Errorf("the history has %+v for %s", all, verb)
		}
	}
	if all := entriesOf(t, owner, "app", "destroy"); len(all) != 1 || !strings.Contains(all[0].Reason, "administrator") {
		t.Errorf("the power-offs are %+v; want the administrator's", all)
	}
	p.wantRecoveries(t, "app", 0)
	run(t, other, "clusvcadm", "-e", "vm:app")
}

func (p guestPair) shutDownFromInside(t *testing.T) {
	began := time.Now()
	shell(t, p.owner(t, "app"), "kill -TERM $(cat /run/libvirt/qemu/app.pid)")
	awaitEntry(t, p.host1, "app", "recover", began)
	p.inGuest(t, "app", "poweroff -f")
	if e := awaitEntry(t, p.host1, "app", "disable", began); !strings.Contains(e.Reason, "the guest has shut itself down") {
		t.Errorf("the history has %+v", e)
	}
	p.wantRecoveries(t, "app", 1)
	run(t, p.host1, "clusvcadm", "-e", "vm:app")

	t.Log("a cold backup")
	shell(t, p.owner(t, "app"), "clusvcadm -Z vm:app")
	awaitScript(t, p.inGuest(t, "app", "poweroff -f"), "virsh domstate app | grep 'shut off'")
	began = time.Now()
	shell(t, p.host1, "sleep 3; clusvcadm -U vm:app")
	awaitEntry(t, p.host1, "app", "recover", began)
}
