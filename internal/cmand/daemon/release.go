package daemon

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"fangnetz/internal/admin/backup"
	"fangnetz/internal/api/server"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// Persister keeps a VM defined in libvirt after the cluster has released it (package hypervisor).
type Persister interface {
	// MakePersistent defines a transient domain, and reports whether the domain is running.
	MakePersistent(ctx context.Context, svc conf.Service) (running bool, err error)
}

// defineTime is the timeout for defining the domain on its owner.
const defineTime = 25 * time.Second

// releaser removes VMs from cluster.conf without stopping them.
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
	Check(ctx context.Context, text []byte) (wire.CheckAnswer, error)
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
	next, err := r.configWithout(ctx, service)
	if err != nil {
		return "", err
	}
	s := st.Service(service)
	if !s.State.Freezable() {
		return "", fmt.Errorf("its state is %v; wait until it is started, or disable it", s.State)
	}
	if s.State == cluster.Started {
		node = st.NodeName(s.Owner, "node "+s.Owner.String())
		switch a := r.persistOn(ctx, s.Owner, service); {
		case a.Problem != "":
			return "", fmt.Errorf("cannot define it in libvirt on %s: %s", node, a.Problem)
		case !a.Running:
			node = ""
		}
	}
	answer, err := r.daemon.update(ctx, strconv.Itoa(st.Cluster.ConfigVersion), "cluster.conf", next, &rgmanager.Release{Service: service, Owner: s.Owner})
	if err != nil {
		return "", err
	}
	if refusal := updateRefusal(answer); refusal != "" {
		return "", errors.New(refusal)
	}
	return node, nil
}

// configWithout returns the next cluster.conf, which lacks the VM and has passed this node's checks.
func (r *releaser) configWithout(ctx context.Context, service string) ([]byte, error) {
	name, isVM := strings.CutPrefix(service, "vm:")
	if !isVM {
		return nil, errors.New("only a VM, such as vm:web, can be released")
	}
	active, err := r.daemon.Config(ctx, 0)
	if err != nil {
		return nil, err
	}
	next, err := backup.WithoutVM(active.Text, name)
	if err != nil {
		return nil, err
	}
	checked, err := r.daemon.Check(ctx, next)
	var problems []string
	for _, f := range append(checked.Findings, checked.Effects...) {
		if f.Severity == conf.Error.String() {
			problems = append(problems, f.Message)
		}
	}
	if len(problems) > 0 {
		return nil, fmt.Errorf("the resulting cluster.conf would be refused: %s", strings.Join(problems, "; "))
	}
	return next, err
}

// persistOn has the owner of a VM define it in libvirt.
func (r *releaser) persistOn(ctx context.Context, owner cluster.NodeID, service string) answer {
	if owner == r.self {
		return r.persistHere(ctx, service)
	}
	return r.askMember(ctx, owner, defineTime, func(q *question) unreplicated { return unreplicated{Persist: &vmQuestion{*q, service}} })
}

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
