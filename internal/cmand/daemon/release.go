package daemon

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"fangnetz/internal/admin/backup"
	"fangnetz/internal/api/server"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/host/startguard"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/wait"
)

// Persister keeps a VM defined in libvirt after the cluster has released it (package hypervisor).
type Persister interface {
	// MakePersistent defines a transient domain, and reports whether the domain is running.
	MakePersistent(ctx context.Context, svc conf.Service) (running bool, err error)
}

const (
	// defineTime is the timeout for defining the removed VMs on their owner.
	defineTime = 10 * time.Second
	// endedTime is how long the start of a released VM waits for the report that its guest has just ended elsewhere.
	endedTime = measureDelay + time.Second
)

// releaser removes VMs from the active cluster.conf, for ccs --releasevm.
type releaser struct {
	*link
	persister Persister
	daemon    releaseBackend
	turn      chan struct{} // holds a value during a release, because each one needs the next config_version
}

// releaseBackend holds the requests of which a release consists.
type releaseBackend interface {
	Status(ctx context.Context) (cluster.Status, error)
	Config(ctx context.Context, version int) (wire.ConfigText, error)
	update(ctx context.Context, base, file string, text []byte, release *rgmanager.Release) (wire.UpdateAnswer, error)
}

// Release removes a VM from the cluster and leaves it running. Once it has begun, it ignores the end of ctx.
func (r *releaser) Release(ctx context.Context, service string) (wire.Released, error) {
	select {
	case r.turn <- struct{}{}:
		defer func() { <-r.turn }()
	case <-ctx.Done():
		return wire.Released{}, context.Cause(ctx)
	}
	ctx = context.WithoutCancel(ctx)
	node, err := r.release(ctx, service)
	if err != nil {
		r.log.Warn("cannot release the VM", "service", service, "by", server.Caller(ctx), "err", err)
		code := wire.Invalid
		if refusal, ok := errors.AsType[*wire.Refusal](err); ok {
			code = refusal.Code
		}
		return wire.Released{}, &wire.Refusal{Code: code, Message: fmt.Sprintf("cannot release %s: %v", service, err)}
	}
	r.log.Info("released the VM", "service", service, "node", node, "by", server.Caller(ctx))
	return wire.Released{Node: node}, nil
}

func (r *releaser) release(ctx context.Context, service string) (node string, err error) {
	st, err := r.daemon.Status(ctx)
	switch {
	case err != nil:
		return "", err
	case !st.Quorate:
		return "", &wire.Refusal{Code: wire.NoQuorum, Message: "this partition has no quorum"}
	}
	name, isVM := strings.CutPrefix(service, "vm:")
	if !isVM {
		return "", errors.New("only a VM, such as vm:web, can be released")
	}
	active, err := r.daemon.Config(ctx, 0)
	if err != nil {
		return "", err
	}
	next, err := backup.WithoutVM(active.Text, name)
	if err != nil {
		return "", err
	}
	s := st.Service(service)
	if !s.State.Freezable() {
		return "", fmt.Errorf("its state is %v; wait until it is started, or disable it", s.State)
	}
	if s.Discrepancy.Forgotten() {
		return "", errors.New("libvirtd has forgotten the guest, so only the cluster can still stop it; first run clusvcadm -R " + service)
	}
	if s.State == cluster.Started {
		node = st.NodeName(s.Owner, "node "+s.Owner.String())
	}
	var release *rgmanager.Release
	r.query(ctx, func() {
		if m := r.core.Manager(); m != nil {
			release = m.ReleaseOf(service)
		}
	})
	answer, err := r.daemon.update(ctx, strconv.Itoa(active.Version), "cluster.conf", next, release)
	if err != nil {
		return "", err
	}
	if refusal := updateRefusal(answer); refusal != "" {
		return "", errors.New(refusal)
	}
	return node, nil
}

// persistRemoved defines the guests of this node that a staged cluster.conf lacks. libvirt would forget a transient one at its
// shutdown, and delete its TPM. A failure does not keep the guest from running, so it refuses nothing.
func (r *releaser) persistRemoved(ctx context.Context, now *conf.Config, text string) {
	doc, err := conf.Parse("cluster.conf", []byte(text))
	if err != nil {
		return
	}
	next, _ := doc.Config()
	kept := next.ServicesByName()
	ctx, cancel := context.WithTimeout(ctx, defineTime)
	defer cancel()
	for _, svc := range now.Services {
		name := svc.FullName()
		if svc.VM == nil || kept[name] != nil || !r.owns(ctx, name) {
			continue
		}
		if a := r.persistHere(ctx, name); a.Problem != "" {
			r.log.Warn("cannot define the removed VM in libvirt; 'cmand record show' has its definition", "service", name, "err", a.Problem)
		}
	}
}

func (r *releaser) owns(ctx context.Context, service string) (owns bool) {
	r.query(ctx, func() {
		if m := r.core.Manager(); m != nil {
			record, _ := m.Ownership(service)
			owns = record.Owner == r.self
		}
	})
	return owns
}

// answerPersist serves ccs --releasevm on a member with release 0.12.
func (r *releaser) answerPersist(ctx context.Context, q vmQuestion) {
	a := r.persistHere(ctx, q.Service)
	a.ID = q.ID
	r.broadcastUnreplicated(ctx, unreplicated{Answer: &a})
}

func (r *releaser) persistHere(ctx context.Context, service string) answer {
	return r.askLibvirt(ctx, defineTime, func(ctx context.Context) (a answer, err error) {
		c, err := r.ActiveConfig(ctx)
		if err != nil {
			return a, err
		}
		svc := c.Service(service)
		if svc == nil {
			return a, errors.New("it is no longer in cluster.conf")
		}
		a.Running, err = r.persister.MakePersistent(ctx, *svc)
		return a, err
	})
}

// releasedVMs returns the released VMs for the guard's index. Without quorum, the last list stays.
func (g *startGuard) releasedVMs(ctx context.Context, c *conf.Config, last []startguard.Released) (list []startguard.Released) {
	var running map[string]cluster.NodeIDs
	g.query(ctx, func() {
		if m := g.core.Manager(); m != nil && m.Quorate {
			running = m.ReleasedVMs()
		}
	})
	if running == nil {
		return last
	}
	for _, name := range slices.Sorted(maps.Keys(running)) {
		list = append(list, startguard.Released{VM: g.use.Released(ctx, c, name), Here: len(running[name].Without(g.self)) == 0})
	}
	return list
}

// awaitReleasedEnd waits briefly while another node is reported to run a released VM.
func (g *startGuard) awaitReleasedEnd(ctx context.Context, service string) {
	ctx, cancel := context.WithTimeout(ctx, endedTime)
	defer cancel()
	for refused := true; refused && wait.Sleep(ctx, endedTime/100) == nil; {
		g.query(ctx, func() { m := g.core.Manager(); refused = m != nil && m.ReleasedRefusal(service, g.self) != "" })
	}
}

// updateRefusal returns why an update changed nothing, or "" if it is active.
func updateRefusal(a wire.UpdateAnswer) string {
	if len(a.Faults) == 0 && a.Problem == "" {
		return ""
	}
	var lines []string
	for _, n := range a.Nodes {
		lines = append(lines, n.Node+": "+n.Problem)
	}
	lines = append(append(lines, a.Faults...), a.Problem)
	return strings.TrimSpace(strings.Join(lines, "\n"))
}
