package corosync

// #cgo pkg-config: libcpg
// #include "bridge.h"
import "C"

import (
	"context"
	"fmt"
	"runtime/cgo"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"fangnetz/internal/model/cluster"
)

// observerPoll is the interval at which an Observer repeats a call that corosync has refused.
const observerPoll = 50 * time.Millisecond

// Observer follows the running corosync without becoming a member of the cluster: it uses a process group of its
// own. Its calls block while corosync hangs. It is not safe for concurrent use.
type Observer struct {
	self   cgo.Handle
	cpg    C.cpg_handle_t
	local  cluster.NodeID
	joined bool
	echoed bool
	enter  func(cluster.RingID, cluster.NodeIDs)

	changed bool // the membership has changed since the start of the last Confirm
}

// Observe connects to corosync. Observer.Echo calls `enter` for the current membership and for each later one.
func Observe(enter func(ring cluster.RingID, online cluster.NodeIDs)) (*Observer, error) {
	o := &Observer{enter: enter}
	o.self = cgo.NewHandle(o)
	var local C.uint
	err := asError(C.observer_cpg_open(&o.cpg, C.uintptr_t(o.self)))
	if err == nil {
		err = asError(C.cpg_local_get(o.cpg, &local))
	}
	if err != nil {
		o.Close()
		return nil, fmt.Errorf("cannot connect to corosync: %w", err)
	}
	o.local = cluster.NodeID(local)
	return o, nil
}

// Close disconnects from corosync.
func (o *Observer) Close() {
	if o.cpg != 0 {
		C.cpg_finalize(o.cpg)
	}
	o.self.Delete()
}

// Echo multicasts a message and waits for its delivery. It then reports whether the membership has quorum. The
// vote of a quorum device counts if any of the nodes holds it.
func (o *Observer) Echo(ctx context.Context, nodes []Node) (quorate bool, err error) {
	if err = o.echo(ctx); err == nil {
		err = o.retry(ctx, func() (err error) { quorate, err = hasQuorum(o.local, nodes); return err })
	}
	return quorate && err == nil, err
}

// Confirm reports whether the token has gone round a membership that has quorum without a quorum device, entirely
// during the call. That takes two messages: a node can send the first with a token that it has held for a long time.
func (o *Observer) Confirm(ctx context.Context) (confirmed bool, err error) {
	o.changed = false
	if err = o.echo(ctx); err == nil {
		err = o.echo(ctx)
	}
	if err == nil {
		err = o.retry(ctx, func() (err error) { confirmed, err = quorateWithoutDevice(o.local); return err })
	}
	return confirmed && err == nil && !o.changed, err
}

// AwaitChange returns once the membership differs from that at the start of the last Confirm, or after the timeout.
func (o *Observer) AwaitChange(ctx context.Context, timeout time.Duration) (err error) {
	end := time.Now().Add(timeout)
	for err == nil && !o.changed && time.Now().Before(end) {
		err = o.dispatch(ctx, time.Until(end))
	}
	return err
}

func (o *Observer) echo(ctx context.Context) (err error) {
	if !o.joined {
		err = o.retry(ctx, func() error { return asError(C.observer_cpg_join(o.cpg)) })
		o.joined = err == nil
	}
	if o.echoed = false; err == nil {
		err = o.retry(ctx, func() error { return asError(C.observer_cpg_send(o.cpg)) })
	}
	for err == nil && !o.echoed {
		err = o.dispatch(ctx, observerPoll)
	}
	return err
}

// retry repeats a call while corosync is busy.
func (o *Observer) retry(ctx context.Context, call func() error) error {
	for {
		if err := call(); err == nil || !retryable(err) {
			return err
		}
		if err := o.dispatch(ctx, observerPoll); err != nil {
			return err
		}
	}
}

// dispatch waits for a delivery for at most the timeout, and runs the callbacks.
func (o *Observer) dispatch(ctx context.Context, timeout time.Duration) error {
	var fd C.int
	err := asError(C.cpg_fd_get(o.cpg, &fd))
	if err == nil {
		// An interrupted or failed poll only ends the wait early.
		_, _ = unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, int(max(timeout.Milliseconds(), 1)))
		err = asError(C.cpg_dispatch(o.cpg, C.CS_DISPATCH_ALL))
	}
	if err != nil && !retryable(err) {
		return err
	}
	return ctx.Err()
}

func hasQuorum(local cluster.NodeID, nodes []Node) (bool, error) {
	if tally, err := votes(local, nil); err != nil || tally.Quorate {
		return err == nil, err
	}
	return quorateWithSharedVote(nodes)
}

//export observerMessage
func observerMessage(h C.uintptr_t, node C.uint32_t) {
	if o := cgo.Handle(h).Value().(*Observer); cluster.NodeID(node) == o.local {
		o.echoed = true
	}
}

//export observerRing
func observerRing(h C.uintptr_t, node C.uint32_t, seq C.uint64_t, online *C.uint32_t, onlineLen C.uint32_t) {
	var ids cluster.NodeIDs
	for _, id := range unsafe.Slice(online, onlineLen) {
		ids = ids.With(cluster.NodeID(id))
	}
	o := cgo.Handle(h).Value().(*Observer)
	o.changed = true
	o.enter(cluster.RingID{Node: cluster.NodeID(node), Seq: uint64(seq)}, ids)
}
