package hypervisor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"fangnetz/internal/host/qemuproc"
	"fangnetz/internal/host/watchdog"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

// libvirt's "shut off" counts only if the host has neither a QEMU nor an unanswered start of that guest (I35).

// rescanInterval is how often the hypervisor looks for a QEMU that has lost its PID file before it was first seen.
const rescanInterval = 10 * time.Minute

// NewProcesses returns a value for Options.Processes. It keeps a descriptor of each QEMU, so all Hosts of a process
// should share it. Without `runDir`, it does not see the starts of other processes.
func NewProcesses(runDir string) *watchdog.Processes {
	return &watchdog.Processes{Starts: qemuproc.Starts{RunDir: runDir}, Rescan: rescanInterval}
}

// The errors of a VM that libvirt calls off too early.
var (
	errStarting = errors.New("libvirtd has not yet completed an earlier request to start")
	errExiting  = errors.New("the QEMU process has not yet exited for")
)

// runsOf returns what this host has of some VMs.
func (h *Host) runsOf(names ...string) map[string]qemuproc.Run {
	if h.runs == nil {
		return h.starts.Among(names)
	}
	runs, _ := h.runs(names) // a process without a name does not contradict libvirt
	return runs
}

// run returns what this host has of a VM of one libvirtd.
func (h *Host) run(c *conn, name string) qemuproc.Run {
	run := h.runsOf(name)[name]
	if c.pidDir == "" {
		run.QEMU = 0
	}
	return run
}

// lookup looks up a VM in one libvirtd, and corrects the answer by what runs on the host.
func (h *Host) lookup(ctx context.Context, c *conn, name string) (m cluster.VM, found bool, err error) {
	h.awaitSettled(ctx, name)
	h.starts.Settle(name, func(mark qemuproc.Mark) bool {
		return cmp.Or(mark.URI, c.uri) == c.uri && startEnded(ctx, c, name, mark)
	})
	for deadline := time.Now().Add(h.limits.cleanup); ; {
		before := h.run(c, name) // a start or a stop may overtake the query
		m, found, err = c.lookup(ctx, name)
		switch disowned := !found || m.State == "shut off"; {
		case err != nil, m.Running:
			return h.markLeftover(m), found, err
		case before.Starting:
			return cluster.VM{}, false, unanswered{fmt.Errorf("%w VM %q", errStarting, name)}
		case before.QEMU == 0, h.run(c, name).QEMU != before.QEMU:
			return m, found, nil
		case disowned && !qemuproc.Exiting(before.QEMU):
			m.Name = name
			if m = m.AsForgotten(); h.suspendedWhenForgotten(c, name) {
				m.State = "paused"
			}
			return m, true, nil
		case time.Now().After(deadline), wait.Sleep(ctx, h.limits.again/10) != nil:
			return cluster.VM{}, false, unanswered{fmt.Errorf("%w VM %q", errExiting, name)}
		}
	}
}

// unlisted returns the VMs in `runs` that run although a list of libvirt's calls them off.
func (h *Host) unlisted(ctx context.Context, runs map[string]qemuproc.Run, listed func(name string) bool) (vms []cluster.VM, _ error) {
	for name, run := range runs {
		if agrees := listed(name) || run.QEMU == 0; agrees && !run.Starting {
			continue
		}
		m, _, err := h.findVM(ctx, name)
		if errors.Is(err, errStarting) || errors.Is(err, errExiting) { // that must not hide the other VMs
			m, err = cluster.VM{Name: name, Running: true, State: "paused", Reason: "starting up"}, nil
		}
		if err != nil {
			return nil, err
		}
		if m.Running {
			vms = append(vms, m)
		}
	}
	return vms, nil
}

// marked runs a call that may start a VM. libvirtd can continue a start after it has closed the connection.
func (h *Host) marked(c *conn, l *link, name string, start func() error) error {
	returned, err := h.starts.Begin(name, c.uri, c.pidDir != "")
	if err != nil {
		h.noteOnce(name, "cannot note the start for the watchdog and the next cmand: "+err.Error())
	}
	answered := false
	defer func() { returned(answered) }()
	err = start()
	answered = err == nil || l.lives()
	return err
}

// exitTime is how long a manual start waits for a QEMU that libvirtd has just stopped.
const exitTime = 2 * time.Second

// BeginManualStart is for libvirt's hook, while another program starts a VM. It returns an error if the host still has
// that guest's QEMU. Otherwise it marks the start. Unless `returned` says that the start was refused, the mark stays until
// libvirtd says what became of it.
func (h *Host) BeginManualStart(ctx context.Context, name string) (returned func(refused bool), _ error) {
	for deadline := time.Now().Add(exitTime); ; {
		pid := h.runsOf(name)[name].QEMU
		if pid == 0 {
			returned, _ = h.starts.Begin(name, "", true) // libvirtd cannot start a guest without /run either
			return returned, nil
		}
		if time.Now().After(deadline) || wait.Sleep(ctx, exitTime/10) != nil {
			return nil, fmt.Errorf("vm:%s still runs on this host as process %d, but libvirtd has forgotten it; "+
				"end any freeze or maintenance mode, and follow the advice of 'clustat --check'", name, pid)
		}
	}
}

// StartEnded asks libvirtd whether the start of a mark is over. It is for the watchdog process, which cannot wait for
// another cmand to find that out.
func (h *Host) StartEnded(name string, mark qemuproc.Mark) bool {
	h.mu.Lock()
	c := h.conn(cmp.Or(mark.URI, h.uri))
	h.mu.Unlock()
	defer c.drop()
	return startEnded(context.Background(), c, name, mark)
}

func startEnded(ctx context.Context, c *conn, name string, mark qemuproc.Mark) bool {
	m, _, err := c.lookup(ctx, name)
	if err != nil || m.Running || !mark.Abandoned {
		return m.Running && !m.InTransition()
	}
	// A lookup overtakes a start that waits for a worker or for QEMU's capabilities. This call waits for both.
	_, err = query(ctx, c, name+"/start", func(_ context.Context, l *link) (string, error) { return l.GetCapabilities() })
	if isUnanswered(err) || wait.Sleep(ctx, c.limits.again) != nil {
		return false
	}
	m, _, err = c.lookup(ctx, name)
	return err == nil && !m.InTransition()
}
