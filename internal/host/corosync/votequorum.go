package corosync

// #cgo pkg-config: libvotequorum
// #include <corosync/votequorum.h>
import "C"

import "fangnetz/internal/model/cluster"

// votequorum opens a votequorum connection, calls the given function with it and closes it. No callbacks are
// registered, because the library requires none.
func votequorum(ask func(h C.votequorum_handle_t) C.cs_error_t) error {
	var h C.votequorum_handle_t
	var none C.votequorum_callbacks_t
	if err := asError(C.votequorum_initialize(&h, &none)); err != nil {
		return err
	}
	defer C.votequorum_finalize(h)
	return asError(ask(h))
}

// votes returns votequorum's tally, including the votes of each of the given nodes.
func votes(local cluster.NodeID, nodes []Node) (v cluster.Tally, err error) {
	v.Nodes = map[cluster.NodeID]int{}
	err = votequorum(func(h C.votequorum_handle_t) C.cs_error_t {
		var info C.struct_votequorum_info
		if e := C.votequorum_getinfo(h, C.uint(local), &info); e != C.CS_OK {
			return e
		}
		v.Expected = int(info.highest_expected)
		v.Total, v.Quorum = int(info.total_votes), int(info.quorum)
		v.Quorate, v.TwoNode = info.flags&C.VOTEQUORUM_INFO_QUORATE != 0, info.flags&C.VOTEQUORUM_INFO_TWONODE != 0
		for _, n := range nodes {
			switch e := C.votequorum_getinfo(h, C.uint(n.ID), &info); e {
			case C.CS_OK:
				v.Nodes[n.ID] = int(info.node_votes)
			case C.CS_ERR_NOT_EXIST: // the node has never been a member
			default:
				return e
			}
		}
		return C.CS_OK
	})
	return v, err
}

func setExpected(n int) error {
	return votequorum(func(h C.votequorum_handle_t) C.cs_error_t { return C.votequorum_setexpected(h, C.uint(n)) })
}

func setVotes(node cluster.NodeID, n int) error {
	return votequorum(func(h C.votequorum_handle_t) C.cs_error_t { return C.votequorum_setvotes(h, C.uint(node), C.uint(n)) })
}

// quorateWithSharedVote reports whether the membership is quorate when the quorum device's vote is
// counted, whichever member holds it.
func quorateWithSharedVote(nodes []Node) (bool, error) {
	var members, device, needed int
	err := votequorum(func(h C.votequorum_handle_t) C.cs_error_t {
		for _, n := range nodes {
			var info C.struct_votequorum_info
			switch e := C.votequorum_getinfo(h, C.uint(n.ID), &info); {
			case e == C.CS_ERR_NOT_EXIST:
			case e != C.CS_OK:
				return e
			case info.node_state == C.VOTEQUORUM_NODESTATE_MEMBER:
				members, needed = members+int(info.node_votes), int(info.quorum)
				if info.flags&C.VOTEQUORUM_INFO_QDEVICE_CAST_VOTE != 0 {
					device = int(info.qdevice_votes)
				}
			}
		}
		return C.CS_OK
	})
	return err == nil && device > 0 && members+device >= needed, err
}

// quorateWithoutDevice reports whether the votes of the members alone make the quorum.
func quorateWithoutDevice(local cluster.NodeID) (bool, error) {
	var info C.struct_votequorum_info
	err := votequorum(func(h C.votequorum_handle_t) C.cs_error_t { return C.votequorum_getinfo(h, C.uint(local), &info) })
	if info.flags&C.VOTEQUORUM_INFO_QDEVICE_CAST_VOTE != 0 { // the total includes the device only then
		info.total_votes -= info.qdevice_votes
	}
	return err == nil && info.total_votes >= info.quorum, err
}
