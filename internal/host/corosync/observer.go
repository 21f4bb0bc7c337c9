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

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

// observerPoll is the interval at which an Observer looks for its message.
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
	o.echoed = false
	for sent := false; ; {
		switch {
		case !o.joined:
			err = asError(C.observer_cpg_join(o.cpg))
			o.joined = err == nil
		case !sent:
			err = asError(C.observer_cpg_send(o.cpg))
			sent = err == nil
		case o.echoed:
			if quorate, err = hasQuorum(o.local, nodes); err == nil {
				return quorate, nil
			}
		}
		if err == nil || retryable(err) {
			err = wait.Sleep(ctx, observerPoll)
		}
		if err == nil {
			err = asError(C.cpg_dispatch(o.cpg, C.CS_DISPATCH_ALL))
		}
		if err != nil && !retryable(err) {
			return false, err
		}
	}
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
	cgo.Handle(h).Value().(*Observer).enter(cluster.RingID{Node: cluster.NodeID(node), Seq: uint64(seq)}, ids)
}
