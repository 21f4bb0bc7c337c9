package corosync

import (
	"encoding/binary"
	"slices"

	"fangnetz/internal/model/cluster"
)

// Everything sent through corosync is a frame: a big-endian header followed by a payload. A frame
// carries either one part of a message (partFrame) or a quorum state (quorumFrame).
//
//	offset  size  partFrame                              quorumFrame
//	0       1     kind: 1                                kind: 2
//	1       3     zero                                   zero
//	4       4     index of the part                      1 if quorate, otherwise 0
//	8       4     number of parts                        node of the ring ID
//	12      8     message number, increasing per sender  sequence number of the ring ID
//	20            payload
//
// A frame of another kind comes from a later release and is dropped.
const (
	partFrame   = 1
	quorumFrame = 2
	headerSize  = 20
)

// partSize is the maximum payload of a frame, in bytes. It is below corosync's message limit (1 MiB minus
// headers), and small enough that one sender does not hold up the others.
const partSize = 256 << 10

// maxParts limits how much memory a sender can make a receiver allocate.
const maxParts = MaxMessage/partSize + 1

type header struct {
	kind         byte
	index, count uint32
	number       uint64
}

func (h header) bytes() []byte {
	b := make([]byte, 4, headerSize)
	b[0] = h.kind
	b = binary.BigEndian.AppendUint32(b, h.index)
	b = binary.BigEndian.AppendUint32(b, h.count)
	return binary.BigEndian.AppendUint64(b, h.number)
}

// parse splits a frame into header and body. ok is false if the frame is too short.
func parse(frame []byte) (h header, body []byte, ok bool) {
	if len(frame) < headerSize {
		return header{}, nil, false
	}
	return header{
		kind:   frame[0],
		index:  binary.BigEndian.Uint32(frame[4:]),
		count:  binary.BigEndian.Uint32(frame[8:]),
		number: binary.BigEndian.Uint64(frame[12:]),
	}, frame[headerSize:], true
}

// parts splits data into parts of at most partSize bytes. Empty data yields one empty part.
func parts(data []byte) [][]byte {
	if len(data) == 0 {
		return [][]byte{nil}
	}
	return slices.Collect(slices.Chunk(data, partSize))
}

// quorumState is votequorum's quorum decision for one membership.
type quorumState struct {
	ring    cluster.RingID
	quorate bool
}

func (v quorumState) header() header {
	h := header{kind: quorumFrame, count: uint32(v.ring.Node), number: v.ring.Seq}
	if v.quorate {
		h.index = 1
	}
	return h
}

func (h header) quorumState() quorumState {
	return quorumState{cluster.RingID{Node: cluster.NodeID(h.count), Seq: h.number}, h.index == 1}
}

// assembly is a multipart message that is being reassembled.
type assembly struct {
	number uint64
	next   uint32 // index of the next expected part
	data   []byte
}
