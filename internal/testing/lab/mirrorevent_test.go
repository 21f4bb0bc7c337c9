package lab

import (
	"strings"
	"testing"
	"time"
)

// mirrorEvent begins with the guest web on host1 and db on host2. Afterwards all links and the power return.
type mirrorEvent struct {
	name string
	play func(*mirrorRig, *testing.T)
	// restarts names the guests that may boot again, and victim is the number of a host that may be fenced.
	restarts string
	victim   int
}

const anyHost = -1

// playOnAMirror plays faults on a fresh pair without shared storage, which has a writing guest on each host. The witness
// is on the NFS server of a third host.
func playOnAMirror(t *testing.T, events ...mirrorEvent) *mirrorRig {
	r := newMirrorRig(t, 3)
	r.setUp(t, r.serveWitness(t))
	guests := r.addWebAndDB(t)
	for _, e := range events {
		passed := t.Run(e.name, func(t *testing.T) {
			began, boots := time.Now(), map[string]uint32{}
			for i, vm := range guests {
				if boots[vm] = r.last(vm).boot; r.last(vm).host != r.pair[i] {
					r.migrate(t, vm, r.pair[i])
					r.awaitOrder(t, vm)
				}
			}
			e.play(r, t)
			r.repair(t)
			r.awaitOrder(t, guests...)
			r.judge(t, guests...)
			for _, vm := range guests {
				if r.last(vm).boot != boots[vm] && !strings.Contains(e.restarts, vm) {
					t.Errorf("%s has restarted", vm)
				}
			}
			for _, p := range r.PowerEvents(began) {
				if allowed := e.victim == anyHost || e.victim == r.Host(p.Host).number; p.Asked == "set power 0" && !allowed {
					t.Errorf("%s was fenced", p.Host)
				}
			}
		})
		if !passed {
			t.FailNow() // the next event needs a healthy pair
		}
	}
	return r
}

func (r *mirrorRig) addWebAndDB(t testing.TB) []string {
	guests := []string{"web", "db"}
	for i, vm := range guests {
		r.addGuest(t, r.pair[i], vm, r.addMirror(t, vm), vm == "web")
	}
	r.awaitOrder(t, guests...)
	return guests
}

// repair connects all cables, and switches all hosts on.
func (r *mirrorRig) repair(t *testing.T) {
	r.link(t, true)
	for _, h := range r.pair {
		r.check(t, h.Mend(t.Context(), Public))
		h.SetSwitch(Switch{})
	}
	r.switchOn(t, r.pair...)
}

func (r *mirrorRig) wantOn(t testing.TB, h *Host, vms ...string) {
	t.Helper()
	for _, vm := range vms {
		if at := r.writes(t, vm).host; at != h {
			t.Fatalf("%s writes on %s; want %s", vm, at.Name, h.Name)
		}
	}
}
