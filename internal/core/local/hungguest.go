package local

import (
	"fmt"
	"maps"
	"time"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// A guest is hung if its agent has answered since it connected, and all samples of hangTime show a silent agent and
// the same activity. Any other sample restarts that time, as does any operation on the VM.

const (
	hangTime = time.Minute
	// PingTimeout is how long an agent has to answer.
	PingTimeout = 5 * time.Second
	// pingInterval is the least time between two pings of an agent.
	pingInterval = 5 * time.Second
)

// PingGuest is the task that pings a guest agent. Its result is GuestPinged.
type PingGuest struct {
	On      cluster.NodeID
	Service string
	// Hung is the sample that would prove a hang, or zero. If it comes, the task keeps a screenshot.
	Hung cluster.GuestSample
}

// Node returns the node that runs the task.
func (a PingGuest) Node() cluster.NodeID { return a.On }
func (a PingGuest) String() string       { return "ping the agent of " + a.Service }

// GuestPinged is the result of a PingGuest.
type GuestPinged struct {
	rgmanager.Event // always nil; the result is never multicast
	Sample          cluster.GuestSample
	Screenshot      string // the file, if one was kept
}

// guestWatch is what the pings of a guest have shown since the latest operation on its VM.
type guestWatch struct {
	op       rgmanager.Op
	task     *Task
	pingedAt time.Time
	answered bool // since the agent connected
	silence
}

// silence is a series of equal samples of a silent guest.
type silence struct {
	sample cluster.GuestSample
	since  time.Time
	hang   string // describes the hang once it is proven
}

// watchOf returns the current watch of a guest, or nil.
func (c *Core) watchOf(service string) *guestWatch {
	m, w := c.replica.Manager(), c.guests[service]
	if m == nil || w == nil || !m.WatchesHeartbeat(service, c.local) || m.Services[service].LastOp != w.op {
		return nil
	}
	return w
}

// pingGuests runs at each heartbeat.
func (c *Core) pingGuests() {
	maps.DeleteFunc(c.guests, func(name string, _ *guestWatch) bool { return c.watchOf(name) == nil && !c.restartsHung(name) })
	m := c.replica.Manager()
	if m == nil {
		return
	}
	for _, name := range m.ProbedGuests(c.local) {
		if !m.WatchesHeartbeat(name, c.local) {
			continue
		}
		w, s := c.guests[name], m.Services[name]
		if w == nil {
			w = &guestWatch{op: s.LastOp, answered: s.Agent == cluster.AgentAnswering || s.Agent == cluster.AgentSilent}
			c.guests[name] = w
		}
		if w.task != nil || c.now.Sub(w.pingedAt) < pingInterval {
			continue
		}
		a := PingGuest{On: c.local, Service: name}
		if w.hang == "" && c.now.Sub(w.since) >= hangTime-PingTimeout {
			a.Hung = w.sample
		}
		w.task, w.pingedAt = c.task(a, ""), c.now
		c.start(w.task)
	}
}

// restartsHung reports whether the cluster is restarting a hung guest. Its stop may have to wait for a slot.
func (c *Core) restartsHung(service string) bool {
	m := c.replica.Manager()
	if m == nil || m.Services[service] == nil {
		return false
	}
	return m.Services[service].Job != nil && m.Services[service].Job.Hung
}

func (c *Core) guestPinged(t *Task, a PingGuest, end GuestPinged) {
	m, w := c.replica.Manager(), c.guests[a.Service]
	if w == nil || w.task != t {
		return
	}
	if w.task = nil; c.watchOf(a.Service) == nil {
		return
	}
	state := end.Sample.Agent
	if state == cluster.AgentSilent && !w.answered {
		state = cluster.AgentConnected
	} else if state != "" {
		w.answered = state == cluster.AgentAnswering || state == cluster.AgentSilent
	}
	switch silent := state == cluster.AgentSilent && end.Sample.Activity != ""; {
	case !silent || m.ExcusesSilence(a.Service):
		w.silence = silence{}
	case end.Sample != w.sample:
		w.silence = silence{sample: end.Sample, since: c.now}
	case end.Sample == a.Hung:
		w.hang = "the guest is hung: its agent has stopped answering, and it uses neither its disks nor the network"
		if end.Screenshot != "" {
			w.hang += fmt.Sprintf("; its screen is saved as %s:%s", c.Conf().NodeName(c.local), end.Screenshot)
		}
	}
	if state != "" && state != m.Services[a.Service].Agent {
		c.multicast(rgmanager.AgentChanged{Node: c.local, Service: a.Service, Op: w.op, State: state})
	}
	if reported := m.Fault(a.Service) == cluster.FaultHung; reported != (w.hang != "") {
		c.recheck(a.Service)
	}
}

// withHang adds a proven hang to the health of a VM that libvirt shows as running.
func (c *Core) withHang(service string, h cluster.Health) cluster.Health {
	if w := c.watchOf(service); w != nil && w.hang != "" && h.OK && h.Detail == "" {
		h.Fault, h.Detail = cluster.FaultHung, w.hang
	}
	return h
}

// hungSample returns the sample that has proven a hang, or zero.
func (c *Core) hungSample(service string) cluster.GuestSample {
	if w := c.guests[service]; w != nil && w.hang != "" {
		return w.sample
	}
	return cluster.GuestSample{}
}
