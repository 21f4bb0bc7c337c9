package hypervisor

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"

	"libvirt.org/go/libvirt"
)

// libvirt's client library runs all phases of a migration in one function. cmand can take part in its decisions only by
// relaying its messages. The remote protocol is stable across libvirt's releases.
//
// A message begins with seven big-endian 32-bit fields: length, program, version, procedure, type, serial and status.
const (
	rpcHeader  = 28
	rpcLimit   = 32<<20 + 4 // VIR_NET_MESSAGE_MAX, and the length field
	rpcProgram = 0x20008086
	rpcFinish  = 306 // REMOTE_PROC_DOMAIN_MIGRATE_FINISH3_PARAMS, which resumes the guest on the target
	rpcConfirm = 307 // REMOTE_PROC_DOMAIN_MIGRATE_CONFIRM3_PARAMS, which ends or resumes the guest on the source
)

// message is one whole call or reply.
type message []byte

func (m message) field(i int) uint32 { return binary.BigEndian.Uint32(m[4*i:]) }

func (m message) is(procedure uint32) bool {
	return m.field(1) == rpcProgram && m.field(3) == procedure
}

// cancelled returns the last argument of a finish or confirm call. If it is set, the target discards its copy, or the
// source resumes its own.
func (m message) cancelled() bool { return m.field(len(m)/4-1) != 0 }

func (m message) clearCancelled() { clear(m[len(m)-4:]) }

// failed reports whether a reply is an error.
func (m message) failed() bool { return m.field(6) != 0 }

// failedInDriver reports whether a reply is an error of the call itself. virtproxyd also replies with an error if it has
// lost virtqemud, which may have executed the call. An error begins with its code and its origin.
func (m message) failedInDriver() bool {
	if !m.failed() || len(m) < rpcHeader+8 {
		return false
	}
	origin := libvirt.ErrorDomain(m.field(8))
	return origin != libvirt.FROM_RPC && origin != libvirt.FROM_REMOTE
}

// rpcFilter sees each message of a connection to libvirtd before it is passed on, and may change it. After an error,
// the message is dropped and the connection closes. The zero value passes all data.
type rpcFilter struct {
	call, reply func(message) error // each may be nil
	until       context.Context     // its end closes the connection; may be nil
}

// filteredConn passes whole messages to a filter before it writes them.
type filteredConn struct {
	net.Conn
	filter  func(message) error
	partial []byte
}

func filtered(c net.Conn, filter func(message) error) net.Conn {
	if filter == nil {
		return c
	}
	return &filteredConn{Conn: c, filter: filter}
}

func (c *filteredConn) Write(p []byte) (int, error) {
	c.partial = append(c.partial, p...)
	for len(c.partial) >= 4 {
		length := message(c.partial).field(0)
		if length < rpcHeader || length > rpcLimit {
			return 0, fmt.Errorf("a message of libvirt has the invalid length %d", length)
		}
		if len(c.partial) < int(length) {
			break
		}
		m := message(c.partial[:length])
		if err := c.filter(m); err != nil {
			return 0, err
		}
		if _, err := c.Conn.Write(m); err != nil {
			return 0, err
		}
		c.partial = c.partial[length:]
	}
	return len(p), nil
}

func (c *filteredConn) CloseWrite() error {
	closeWrite(c.Conn)
	return nil
}
