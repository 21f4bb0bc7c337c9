package lab

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"fangnetz/internal/model/cluster"
)

// outageLab is a cluster of writer guests whose storage and uplinks fail. All guests prefer the
// hosts in their order. Only those in the failover domain "failback" return to host1.
type outageLab struct {
	*story
	shares  []*share
	bridges []string
	guests  []writer
	vms     string // the <vm> elements
}

func newOutageLab(t *testing.T, hosts int) *outageLab {
	l := start(t, hosts, programs(t)...)
	return &outageLab{story: &story{Lab: l, host1: l.Hosts[0], host2: l.Hosts[1]}}
}

// guest adds a VM. It gets a share of its own unless it has one. Without attributes, the test enables it.
func (l *outageLab) guest(t *testing.T, w writer, attributes ...string) writer {
	if w.share == nil {
		w.share = newShare(t, w.name)
		l.shares = append(l.shares, w.share)
	}
	text := strings.Join(attributes, " ")
	for key, value := range map[string]string{"autostart": "0", "domain": "stay"} {
		if !strings.Contains(text, key+"=") {
			text += fmt.Sprintf(" %s=%q", key, value)
		}
	}
	l.vms += fmt.Sprintf(`<vm name=%q %s><action name="stop" timeout="2"/><action name="status" depth="10" interval="5"/></vm>`, w.name, text)
	w.define(t, l.host1)
	l.guests = append(l.guests, w)
	return w
}

// networked adds a VM on a bridge of the same name.
func (l *outageLab) networked(t *testing.T, name string) writer {
	l.bridges = append(l.bridges, name)
	return l.guest(t, writer{name: name, devices: "<interface type='bridge'><source bridge='" + name + "'/><model type='virtio'/><rom enabled='no'/></interface>"})
}

// setUplink sets the far end of a bridge's cable "up" or "down".
func setUplink(t *testing.T, w writer, state string, hosts ...*Host) time.Time {
	for _, h := range hosts {
		run(t, h, "ip", "link", "set", w.name+"-far", state)
	}
	return time.Now()
}

// equip gives a host that has just booted its mounts and bridges.
func (l *outageLab) equip(t *testing.T, h *Host) {
	for _, s := range l.shares {
		s.mount(t, h)
	}
	for _, bridge := range l.bridges { // a plain veth would count as the port of a guest
		shell(t, h, strings.ReplaceAll(`set -e; ip link add BR up type bridge; ip link add BR-near up type veth peer name BR-far
ip link set BR-far up; ip link add BR-port link BR-near up master BR type macvlan`, "BR", bridge))
	}
	run(t, h, "virsh", "capabilities") // a new libvirtd probes QEMU first
}

// form starts the cluster with further attributes of <rm>.
func (l *outageLab) form(t *testing.T, rm string) {
	nodes := ""
	for _, h := range l.Hosts {
		nodes += fmt.Sprintf(`<failoverdomainnode name=%q priority="%d"/>`, h.ClusterName(), h.number)
		l.equip(t, h)
	}
	section := fmt.Sprintf(`<rm %s><failoverdomains><failoverdomain name="stay" ordered="1" nofailback="1">%s</failoverdomain>
<failoverdomain name="failback" ordered="1">%[2]s</failoverdomain></failoverdomains>%s</rm></cluster>`, rm, nodes, l.vms)
	text := strings.NewReplacer(` delay="5"`, "", `post_join_delay="6"`, `post_join_delay="120"`, `token="2000"`, `token="5000"`, "</cluster>", section).
		Replace(Article{Version: 1}.Text(l.Hosts))
	for _, h := range l.Hosts {
		allSucceed(t, h.WriteFile(confFile, text, 0o640), h.Start(t.Context(), "cmand"))
	}
	l.awaitMembers(t, vmDeadline, l.Hosts...)
	t.Cleanup(func() {
		for _, w := range l.guests {
			w.checkHistory(t)
		}
	})
}

// enable starts guests on host1, and waits until they write.
func (l *outageLab) enable(t *testing.T, guests ...writer) {
	t.Helper()
	since := time.Now()
	for _, w := range guests {
		enable(t, l.host1, w.name)
	}
	for _, w := range guests {
		w.awaitWrite(t, vmDeadline, since, l.host1)
	}
}

// awaitIncident waits for up to a minute until host2 shows an incident whose description contains
// want. An empty want waits for the end of an incident.
func (l *outageLab) awaitIncident(t *testing.T, w writer, want string) time.Time {
	t.Helper()
	eventually(t, time.Minute, fmt.Sprintf("the incident of %s is %q", w.name, want), func() string {
		var st struct {
			Services []struct{ Incident *cluster.Incident }
		}
		out := try(t, l.host2, "clustat", "--json", "-s", "vm:"+w.name)
		if err := json.Unmarshal([]byte(out.Stdout), &st); err != nil || len(st.Services) != 1 {
			return out.Stdout + out.Stderr
		}
		got := ""
		if incident := st.Services[0].Incident; incident != nil {
			got = incident.Describe(w.name)
		}
		if strings.Contains(got, want) && (want == "") == (got == "") {
			return ""
		}
		time.Sleep(500 * time.Millisecond)
		return fmt.Sprintf("it is %q", got)
	})
	return time.Now()
}

// continues requires that a guest writes on h after since, and has never been restarted.
func (w writer) continues(t *testing.T, since time.Time, h *Host) time.Time {
	t.Helper()
	a := w.awaitWrite(t, time.Minute, since, h)
	if a.boot != 1 {
		t.Errorf("%s has booted %d times; want 1", w.name, a.boot)
	}
	return a.at
}

// measured logs a reaction time.
func measured(t *testing.T, what string, from, to time.Time) {
	t.Helper()
	t.Logf("measured: %s: %.1f s", what, to.Sub(from).Seconds())
}

// concurrently runs subtests at the same time, however few processors there are.
func concurrently(t *testing.T, cases map[string]func(*testing.T)) {
	var wg sync.WaitGroup
	for name, f := range cases {
		wg.Go(func() { t.Run(name, f) })
	}
	wg.Wait()
}

// pausesAndResumes breaks the storage of a guest on its owner for at least the given time.
func (l *outageLab) pausesAndResumes(t *testing.T, w writer, mode storageMode, cause string, outage time.Duration) {
	l.enable(t, w)
	failed := w.share.set(t, mode, l.host1)
	measured(t, "fault to incident", failed, l.awaitIncident(t, w, cause))
	time.Sleep(time.Until(failed.Add(outage)))
	repaired := w.share.set(t, storageOK, l.host1)
	measured(t, "repair to next write", repaired, w.continues(t, repaired, l.host1))
	l.awaitIncident(t, w, "")
}

// startsLate supplies the storage of a guest that has failed to start for at least the given time.
func (l *outageLab) startsLate(t *testing.T, w writer, outage time.Duration) {
	failed := l.awaitIncident(t, w, w.image())
	time.Sleep(time.Until(failed.Add(outage)))
	supplied := w.share.set(t, storageOK, l.Hosts...)
	measured(t, "storage to first write", supplied, w.continues(t, supplied, nil))
	l.awaitIncident(t, w, "")
}

// TestStorageOutage types no command after the faults. The TestFaultMatrix tests have the other cases.
func TestStorageOutage(t *testing.T) {
	l := newOutageLab(t, 2)
	paused, late := l.guest(t, writer{name: "paused"}), l.guest(t, writer{name: "late"}, `autostart="1"`)
	late.share.set(t, storageAbsent, l.Hosts...)
	l.form(t, "")
	concurrently(t, map[string]func(*testing.T){
		"I/O errors": func(t *testing.T) {
			l.pausesAndResumes(t, paused, storageFailing, "is impaired: paused, I/O error: disk hda ("+paused.image()+") has failed", 10*time.Second)
		},
		"late storage": func(t *testing.T) { l.startsLate(t, late, 5*time.Second) },
	})
}
