package cable

import (
	"encoding/binary"
	"iter"

	"golang.org/x/sys/unix"
)

var (
	// etherType is the type that IEEE 802 reserves for local use, in network byte order.
	etherType = binary.NativeEndian.Uint16([]byte{0x88, 0xb5})
	// slowProtocols is the destination of LACP. Even simple switches usually drop it.
	slowProtocols = [8]byte{0x01, 0x80, 0xc2, 0, 0, 0x02}
)

// socket is a packet socket for greetings. It never blocks.
type socket struct {
	fd     int
	joined map[int]bool // the cards that accept slowProtocols
}

func openSocket() (socket, error) {
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, int(etherType))
	return socket{fd, map[int]bool{}}, err
}

func (s socket) close() { _ = unix.Close(s.fd) }

// send sends a frame, and makes the card accept those of the peer. A failure is equivalent to a lost frame.
func (s socket) send(card int, text string) {
	if !s.joined[card] {
		group := unix.PacketMreq{Ifindex: int32(card), Type: unix.PACKET_MR_MULTICAST, Alen: 6, Address: slowProtocols}
		s.joined[card] = unix.SetsockoptPacketMreq(s.fd, unix.SOL_PACKET, unix.PACKET_ADD_MEMBERSHIP, &group) == nil
	}
	_ = unix.Sendto(s.fd, []byte(text), 0, &unix.SockaddrLinklayer{Protocol: etherType, Ifindex: card, Halen: 6, Addr: slowProtocols})
}

// receive returns the frames that have arrived, each with its card. A guest that floods its port cannot prolong the call.
func (s socket) receive() iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		const moreThanQueued = 1000
		frame := make([]byte, 512)
		for range moreThanQueued {
			n, from, err := unix.Recvfrom(s.fd, frame, 0)
			a, ok := from.(*unix.SockaddrLinklayer)
			if err != nil || !ok || !yield(a.Ifindex, string(frame[:n])) {
				return
			}
		}
	}
}
