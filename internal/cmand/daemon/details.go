package daemon

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/sys/wait"
)

// vmQuestion is a question to the owner of a VM.
type vmQuestion struct {
	question
	Service string
}

// Details returns the interfaces and snapshots in this node's copy of a VM's record.
func (s *recordSyncer) Details(ctx context.Context, service string) (cluster.VMDetails, error) {
	c, err := s.ActiveConfig(ctx)
	if err != nil {
		return cluster.VMDetails{}, err
	}
	svc := c.Service(service)
	if svc == nil || svc.VM == nil {
		return cluster.VMDetails{}, &wire.Refusal{Code: wire.Invalid, Message: "cluster.conf has no VM " + service}
	}
	keeper := s.executor.keeper(c)
	record, err := keeper.Store.Newest(svc.FullName())
	if err != nil {
		return cluster.VMDetails{}, fmt.Errorf("cannot read the record of %s: %w", service, err)
	}
	definition := keeper.Definition(svc)
	details := cluster.VMDetails{Interfaces: domxml.InterfacesOf(definition), Snapshots: []cluster.VMSnapshot{}}
	if domain, err := domxml.Parse(definition); err == nil {
		types, listens := domain.Displays()
		details.NoDisplay, details.NoViewer, details.NoACPI = len(types) == 0, !listens, domain.LacksACPI()
	}
	for _, snapshot := range record.Snapshots {
		created, state := domxml.SnapshotOf(snapshot.XML)
		details.Snapshots = append(details.Snapshots, cluster.VMSnapshot{Name: snapshot.Name, Created: created, State: state, Current: snapshot.Current})
	}
	return details, nil
}

// Addresses asks the owner of a VM for its IP addresses.
func (o *observer) Addresses(ctx context.Context, service string) (cluster.VMAddresses, error) {
	owner, err := o.vmOwner(ctx, service)
	var a answer
	switch {
	case err != nil:
		return nil, err
	case owner == 0:
		a.Problem = notRunningVM
	case owner == o.self:
		a = o.readAddresses(ctx, service)
	default:
		ctx, cancel := context.WithTimeoutCause(ctx, observeTime+time.Second, errLate)
		defer cancel()
		a = o.askMember(ctx, owner, observeTime, func(q *question) unreplicated { return unreplicated{Addresses: &vmQuestion{*q, service}} })
	}
	if a.Problem != "" {
		return nil, &wire.Refusal{Code: wire.Invalid, Message: fmt.Sprintf("cannot read the addresses of %s: %s", service, a.Problem)}
	}
	if a.Addresses == nil {
		return cluster.VMAddresses{}, nil // encode as {}, not as null
	}
	return a.Addresses, nil
}

func (o *observer) answerAddresses(ctx context.Context, q vmQuestion) {
	a := o.readAddresses(ctx, q.Service)
	a.ID = q.ID
	o.broadcastUnreplicated(ctx, unreplicated{Answer: &a})
}

func (o *observer) readAddresses(ctx context.Context, service string) answer {
	return o.askLibvirt(ctx, observeTime, func(ctx context.Context) (a answer, err error) {
		a.Addresses, err = o.host.Addresses(ctx, strings.TrimPrefix(service, "vm:"))
		return a, err
	})
}

const notRunningVM = "it is not a running VM of the cluster"

// vmOwner returns the owner of a vm: service, or 0 if it has none or the name is not that of a VM.
func (l *link) vmOwner(ctx context.Context, service string) (owner cluster.NodeID, err error) {
	if !l.query(ctx, func() {
		if m := l.core.Manager(); m != nil && strings.HasPrefix(service, "vm:") {
			r, _ := m.Ownership(service)
			owner = r.Owner
		}
	}) {
		return 0, errStopping
	}
	return owner, nil
}

// askLibvirt runs a call to the local libvirtd with a timeout. A failure is returned in answer.Problem, without
// secrets.
func (l *link) askLibvirt(ctx context.Context, limit time.Duration, call func(context.Context) (answer, error)) answer {
	c, err := l.ActiveConfig(ctx)
	if err != nil {
		return answer{Problem: err.Error()}
	}
	ctx, cancel := context.WithTimeoutCause(ctx, limit, errors.New("libvirtd did not answer in time"))
	defer cancel()
	a, err := wait.Call(ctx, call)
	if err != nil {
		return answer{Problem: c.Secrets.Redact(err.Error())}
	}
	return a
}
