package daemon

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"fangnetz/internal/api/server"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

// Observer reads usage figures, screenshots and addresses of this node's VMs, for display (package hypervisor). No
// decision depends on it.
type Observer interface {
	Usage(ctx context.Context) (cluster.Usage, error)
	Screenshot(ctx context.Context, name string) ([]byte, error)
	Addresses(ctx context.Context, name string) (cluster.VMAddresses, error)
}

const (
	observeTime = 4 * time.Second // timeout for querying libvirtd; a remote node gets one more second to answer
	usageMaxAge = 5 * time.Second // lifetime of cached usage; limits the cluster traffic that local users can cause
)

// observation asks a member for its usage, or for a screenshot.
type observation struct {
	question
	Screenshot string `json:",omitempty"` // name of the VM to capture; empty asks for the usage
}

// observer serves usage figures and screenshots, which stay out of the replicated state.
type observer struct {
	*link
	host Observer

	measuring  sync.Mutex // guards the fields below
	usage      []cluster.Usage
	measuredAt time.Time
}

// Usage asks all members for their load. Callers share the result for usageMaxAge.
func (o *observer) Usage(ctx context.Context) ([]cluster.Usage, error) {
	o.measuring.Lock()
	defer o.measuring.Unlock()
	if time.Since(o.measuredAt) < usageMaxAge {
		return o.usage, nil
	}
	var members cluster.NodeIDs
	if !o.query(ctx, func() { members = o.core.View().Members }) {
		return nil, errStopping
	}
	o.usage = wait.Map(members, len(members), func(id cluster.NodeID) (u cluster.Usage) {
		a := o.askToObserve(context.WithoutCancel(ctx), id, "")
		if a.Usage != nil {
			u = *a.Usage
		}
		u.Node, u.Problem = id, a.Problem
		return u
	})
	o.measuredAt = time.Now()
	return o.usage, nil
}

// Screenshot asks the owner of a VM for a screenshot.
func (o *observer) Screenshot(ctx context.Context, service string) ([]byte, error) {
	owner, err := o.vmOwner(ctx, service)
	if err != nil {
		return nil, err
	}
	a := answer{Problem: notRunningVM}
	if owner != 0 {
		o.log.Info("taking a screenshot", "service", service, "by", server.Caller(ctx))
		a = o.askToObserve(ctx, owner, strings.TrimPrefix(service, "vm:"))
	}
	if a.Problem != "" {
		return nil, &wire.Refusal{Code: wire.Invalid, Message: fmt.Sprintf("cannot take a screenshot of %s: %s", service, a.Problem)}
	}
	return a.Image, nil
}

func (o *observer) askToObserve(ctx context.Context, on cluster.NodeID, screenshot string) answer {
	if on == o.self {
		return o.observe(ctx, screenshot)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, observeTime+time.Second, errLate)
	defer cancel()
	return o.askMember(ctx, on, observeTime, func(q *question) unreplicated { return unreplicated{Observe: &observation{*q, screenshot}} })
}

func (o *observer) answerObservation(ctx context.Context, q observation) {
	a := o.observe(ctx, q.Screenshot)
	a.ID = q.ID
	o.broadcastUnreplicated(ctx, unreplicated{Answer: &a})
}

// observe asks the local libvirtd.
func (o *observer) observe(ctx context.Context, screenshot string) answer {
	return o.askLibvirt(ctx, observeTime, func(ctx context.Context) (a answer, err error) {
		if screenshot != "" {
			a.Image, err = o.host.Screenshot(ctx, screenshot)
		} else {
			a.Usage = new(cluster.Usage)
			*a.Usage, err = o.host.Usage(ctx)
		}
		return a, err
	})
}
