package hypervisor

import (
	"encoding/binary"
	"net"
	"sync/atomic"
)

// In libvirt's remote protocol, each call begins with four big-endian 32-bit fields: length, program,
// version and procedure.
const (
	rpcHeader  = 16
	rpcProgram = 0x20008086
	rpcFinish  = 306 // REMOTE_PROC_DOMAIN_MIGRATE_FINISH3_PARAMS, which resumes the guest on the target
)

// finishSniffer wraps a connection to the target's libvirtd and detects the call that resumes the guest
// there. After that call, the guest may be running on the target even if the source reports a failure, as
// the source's libvirtd does when the reply is lost.
//
// The call is withheld until `admit` has returned. After an error, the target never receives it, and the
// caller closes the connection. libvirt then resumes the guest on the source, and ends the target's QEMU.
type finishSniffer struct {
	net.Conn
	finishSent *atomic.Bool
	discarded  *atomic.Bool // set if the finish call discards the guest instead; may be nil
	admit      func() error // may be nil
	inFinish   bool
	head       []byte // header bytes of the call being written
	rest       int    // bytes of that call that remain to be written
}

func (w *finishSniffer) Write(p []byte) (int, error) {
	for q := p; len(q) > 0; {
		if w.rest > 0 {
			n := min(w.rest, len(q))
			// The finish call ends with libvirt's integer argument "cancelled". A nonzero value makes the
			// target discard the guest.
			if lastByte := w.inFinish && n == w.rest; lastByte {
				if err := w.finish(q[n-1] != 0); err != nil {
					return 0, err
				}
			}
			q, w.rest = q[n:], w.rest-n
			continue
		}
		n := min(rpcHeader-len(w.head), len(q))
		w.head, q = append(w.head, q[:n]...), q[n:]
		if len(w.head) == rpcHeader {
			w.inFinish = binary.BigEndian.Uint32(w.head[4:]) == rpcProgram && binary.BigEndian.Uint32(w.head[12:]) == rpcFinish
			w.rest = max(0, int(binary.BigEndian.Uint32(w.head))-rpcHeader)
			w.head = w.head[:0]
		}
	}
	return w.Conn.Write(p)
}

// finish is called before the last byte of the finish call is written. An error withholds that byte.
func (w *finishSniffer) finish(cancelled bool) (err error) {
	if !cancelled && w.admit != nil {
		err = w.admit()
	}
	if resumes := !cancelled && err == nil; resumes {
		w.finishSent.Store(true)
	} else if w.discarded != nil {
		w.discarded.Store(true)
	}
	return err
}

// CloseWrite closes the write side of the underlying connection, if it supports that.
func (w *finishSniffer) CloseWrite() error {
	if half, ok := w.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}
