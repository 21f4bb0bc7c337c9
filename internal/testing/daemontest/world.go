package daemontest

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/admin/simhost"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// World is the hosts of a cluster and their power switches, where everything takes a
// second. It fails the test when something runs twice. Machines may be called
// without their type.
type World struct {
	*simhost.World
	off func(cluster.NodeID) // cuts a node's power
}

// NewWorld returns a world where nothing is defined.
func NewWorld(t testing.TB, off func(cluster.NodeID)) *World {
	w := &World{simhost.NewWorld(), off}
	w.Takes = func() { time.Sleep(time.Second) }
	w.Begins = func(h *simhost.Host, name string, _ *simhost.Run) {
		if others := w.On(name); len(others) > 0 {
			t.Errorf("%s is started on node %d while it runs on %v", name, h.ID, others)
		}
	}
	return w
}

func full(name string) string {
	if strings.Contains(name, ":") {
		return name
	}
	return "vm:" + name
}

// at locks the world until the caller is done with a node's host.
func (w *World) at(id cluster.NodeID) (h *simhost.Host, done func()) {
	w.Lock()
	return w.Host(id), w.Unlock
}

// Running returns where something runs, and how often it was started.
func (w *World) Running(name string) (cluster.NodeIDs, int) {
	w.Lock()
	defer w.Unlock()
	return w.On(full(name)), w.Starts[full(name)]
}

// Checks returns how often a machine that runs was checked, at depth 0 and 10.
func (w *World) Checks(name string) (plain, deep int) {
	w.each(name, func(r *simhost.Run) { plain, deep = r.Plain, r.Deep })
	return plain, deep
}

// Ail has what runs be in that health until it is stopped.
func (w *World) Ail(name string, health cluster.Health) {
	w.each(name, func(r *simhost.Run) { r.Health = health })
}

func (w *World) each(name string, do func(*simhost.Run)) {
	w.Lock()
	defer w.Unlock()
	for _, id := range w.On(full(name)) {
		do(w.Host(id).Runs[full(name)])
	}
}

// Kill ends a machine, and tells its node.
func (w *World) Kill(name string) { w.Crash(full(name)) }

// Define makes a machine known on one node.
func (w *World) Define(name string, id cluster.NodeID) {
	h, done := w.at(id)
	defer done()
	h.Defined[full(name)] = true
}

// Stall has each migration of a machine stay half-way until it is aborted.
func (w *World) Stall(name string) { w.Inject("migrate", full(name), 0, simhost.Stalls) }

// PowerOff ends all that runs on a node.
func (w *World) PowerOff(id cluster.NodeID) {
	h, done := w.at(id)
	defer done()
	h.PowerOff()
	h.Boots++
}

// Boots counts how often a node's power was cut.
func (w *World) Boots(id cluster.NodeID) int {
	h, done := w.at(id)
	defer done()
	return h.Boots
}

// Mute makes a node's hypervisor answer nothing, or answer again.
func (w *World) Mute(id cluster.NodeID, mute bool) {
	h, done := w.at(id)
	defer done()
	if h.MutedUntil = 0; mute {
		h.MutedUntil = math.MaxInt64
	}
}

// Fail has an action on a service fail wherever it is tried, `start` half-way, or
// work again.
func (w *World) Fail(action, name string, fails bool) {
	how := simhost.Cleanly
	switch {
	case !fails:
		how = simhost.Works
	case action == "start":
		how = simhost.Anyway
	}
	w.Inject(action, name, 0, how)
}

// Break makes a node's power switch fail, or work again.
func (w *World) Break(id cluster.NodeID, broken bool) { w.Fail("fence", id.String(), broken) }

// Lie makes a node's power switch report success without acting.
func (w *World) Lie(id cluster.NodeID, lying bool) {
	how := simhost.Works
	if lying {
		how = simhost.Lies
	}
	w.Inject("fence", id.String(), 0, how)
}

// Fence cuts a node's power. It names the device that cluster.conf has for that.
func (w *World) Fence(ctx context.Context, cfg *conf.Config, a rgmanager.Fence) ([]cluster.Attempt, error) {
	w.Takes()
	by, done := w.at(a.On)
	how := by.How("fence", a.Victim.String())
	done()
	if ctx.Err() != nil {
		how = simhost.Cleanly
	}
	tried := []cluster.Attempt{{Method: fmt.Sprint(a.Method), Device: "fake"}}
	if n := cfg.NodeByID(a.Victim); n != nil && a.Method < len(n.Fence) && len(n.Fence[a.Method].Devices) > 0 {
		tried[0].Method, tried[0].Device = n.Fence[a.Method].Name, n.Fence[a.Method].Devices[0].Name
	}
	err := how.Do(func() { w.off(a.Victim) })
	if err != nil {
		err = errors.New("connection timed out")
		tried[0].Error = err.Error()
	}
	return tried, err
}

// Splits is false: fenced nodes stay off.
func (w *World) Splits(context.Context, *conf.Config, cluster.NodeID, int) bool { return false }

// PowerOn has nothing to do, because no method Splits.
func (w *World) PowerOn(context.Context, *conf.Config, cluster.NodeID, int) (bool, error) {
	return false, nil
}

// Unfence always succeeds.
func (w *World) Unfence(context.Context, *conf.Config, cluster.NodeID) ([]cluster.Attempt, error) {
	return nil, nil
}

// Evict cuts a node's power: its corosync would end, and with it all else.
func (w *World) Evict(_ context.Context, id cluster.NodeID) error {
	w.off(id)
	return nil
}
