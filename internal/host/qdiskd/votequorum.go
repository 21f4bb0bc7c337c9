package qdiskd

/*
#cgo pkg-config: libvotequorum libcorosync_common
#include <stdbool.h>
#include <corosync/votequorum.h>

// corosync-qdevice uses the same name. votequorum accepts only one name per cluster.
#define NAME "Qdevice"

typedef struct { votequorum_ring_id_t id; uint16_t members; } ring_t;

static __thread ring_t *received;

static void on_ring(votequorum_handle_t h, uint64_t context, votequorum_ring_id_t id, uint32_t n, uint32_t nodes[]) {
	received->id = id;
	for (uint32_t i = 0; i < n; i++)
		if (nodes[i] >= 1 && nodes[i] <= 16)
			received->members |= 1 << (nodes[i] - 1);
}

static cs_error_t device_open(votequorum_handle_t *h) {
	votequorum_callbacks_t callbacks = { .votequorum_nodelist_notify_fn = on_ring };
	cs_error_t e = votequorum_initialize(h, &callbacks);
	if (e == CS_OK) e = votequorum_qdevice_register(*h, NAME);
	if (e == CS_OK) e = votequorum_trackstart(*h, 0, CS_TRACK_CURRENT | CS_TRACK_CHANGES);
	return e;
}

static cs_error_t device_dispatch(votequorum_handle_t h, ring_t *ring) {
	received = ring;
	cs_error_t e = votequorum_dispatch(h, CS_DISPATCH_ONE);
	received = 0;
	return e;
}

static cs_error_t device_poll(votequorum_handle_t h, bool cast, votequorum_ring_id_t id) {
	return votequorum_qdevice_poll(h, NAME, cast, id);
}

static cs_error_t device_unregister(votequorum_handle_t h) { return votequorum_qdevice_unregister(h, NAME); }
*/
import "C"

import (
	"errors"
	"fmt"
	"time"

	"fangnetz/internal/host/qdisk"
)

// errDisconnected means that corosync has exited, so this node's vote is gone.
var errDisconnected = errors.New("the connection to corosync was lost")

// votequorum is this node's registration as corosync's quorum device. The registration outlives the
// process.
type votequorum struct {
	handle C.votequorum_handle_t
	rings  chan qdisk.Ring // closed when corosync exits
}

func register() (*votequorum, error) {
	var handle C.votequorum_handle_t
	if e := C.device_open(&handle); e != C.CS_OK {
		return nil, fmt.Errorf("cannot register the quorum device with corosync: %s", C.GoString(C.cs_strerror(e)))
	}
	v := &votequorum{handle, make(chan qdisk.Ring)}
	go v.dispatch()
	return v, nil
}

func (v *votequorum) dispatch() {
	defer close(v.rings)
	var current qdisk.Ring
	for {
		var ring C.ring_t
		if e := C.device_dispatch(v.handle, &ring); e != C.CS_OK && e != C.CS_ERR_TRY_AGAIN {
			return
		}
		if ring.members != 0 {
			current = qdisk.Ring{Leader: uint32(ring.id.nodeid), Seq: uint64(ring.id.seq), Members: qdisk.Set(ring.members)}
		}
		// Send the current membership to the event loop after every notification, even if it is unchanged. The
		// loop then casts its vote again, which corrects a stale vote that corosync has replayed.
		if current.Members != 0 {
			v.rings <- current
		}
	}
}

// poll tells votequorum whether the device votes in the given ring. It blocks while corosync hangs, which
// deliberately stops the disk heartbeat.
func (v *votequorum) poll(ring qdisk.Ring, cast bool) error {
	id := C.votequorum_ring_id_t{nodeid: C.uint32_t(ring.Leader), seq: C.uint64_t(ring.Seq)}
	for {
		switch e := C.device_poll(v.handle, C.bool(cast), id); e {
		case C.CS_OK, C.CS_ERR_MESSAGE_ERROR:
			// CS_ERR_MESSAGE_ERROR means that a newer ring has replaced this one. That ring gets its own
			// poll.
			return nil
		case C.CS_ERR_TRY_AGAIN:
			if cast {
				return nil // this node's lease on the disk's votes could expire during a retry; the next cycle polls again
			}
			time.Sleep(10 * time.Millisecond)
		case C.CS_ERR_LIBRARY:
			return errDisconnected
		default:
			return fmt.Errorf("corosync refused the vote: %s", C.GoString(C.cs_strerror(e)))
		}
	}
}

// voters returns those of the members that cast the device's votes. A member counts only if corosync says so.
func (v *votequorum) voters(members qdisk.Set) (voters qdisk.Set) {
	for _, id := range members.IDs() {
		var info C.struct_votequorum_info
		known := C.votequorum_getinfo(v.handle, C.uint(id), &info) == C.CS_OK && info.node_state == C.VOTEQUORUM_NODESTATE_MEMBER
		if known && info.flags&C.VOTEQUORUM_INFO_QDEVICE_CAST_VOTE != 0 {
			voters |= qdisk.SetOf(id)
		}
	}
	return voters
}

// unregister removes the vote. It fails only if corosync or the registration is already gone.
func (v *votequorum) unregister() { C.device_unregister(v.handle) }
