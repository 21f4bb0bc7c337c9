// Package cable counts the cards of a host's cluster links, and finds out whether a direct cable joins two hosts.
//
// The hosts greet each other on the cards below their cluster addresses, with a frame that IEEE 802.1Q forbids a switch
// to forward. Some switches forward it anyway. A greeting on a card that also leads to somebody else reveals such a
// switch. No card counts then, because the same switch may carry the other links in VLANs of their own.
package cable

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"fangnetz/internal/sys/netlink"
	"fangnetz/internal/sys/wait"
)

const (
	greetingPause = 200 * time.Millisecond
	greetingTime  = time.Second // how long a greeting counts
	inspectPause  = 2 * time.Second
	findTime      = 3 * time.Second // also covers a later start of the peer
	// switchTime is how long the sign of a switch counts. The kernel forgets its neighbours when the switch reboots.
	switchTime = 10 * time.Minute
)

// wires are the kinds of links that send a frame as it is. A tunnel would carry the greeting through any switch.
var wires = []string{"", "bond", "team", "veth"}

// Watcher watches for the cable. Its zero value is ready for use.
type Watcher struct {
	proofs   atomic.Pointer[[]proof]
	switched atomic.Bool // a switch has forwarded a greeting
	cards    atomic.Int64
}

// Cards returns the number of cards with a carrier below this host's addresses.
func (w *Watcher) Cards() int { return int(w.cards.Load()) }

type proof struct {
	address net.IP // this host's address on the cable
	until   time.Time
}

// Direct reports whether the peer's greeting has arrived within the last second, on a card that leads to nobody else.
func (w *Watcher) Direct() bool { return len(w.addresses()) > 0 }

// addresses returns this host's addresses on direct cables.
func (w *Watcher) addresses() (all []net.IP) {
	for _, p := range *cmp.Or(w.proofs.Load(), new([]proof)) {
		if time.Now().Before(p.until) {
			all = append(all, p.address)
		}
	}
	return all
}

// Find returns those of the addresses `own` that are on a direct cable. The peer must call it at the same time.
// `hidden` is set if a switch forwards the greeting, so that no cable can be told from it.
func Find(ctx context.Context, cluster string, own []net.IP) (direct []net.IP, hidden bool) {
	ctx, cancel := context.WithTimeout(ctx, findTime)
	defer cancel()
	var w Watcher
	go w.Run(ctx, cluster, func() []net.IP { return own }, func() bool { return true })
	for len(direct) == 0 && wait.Sleep(ctx, greetingPause) == nil {
		direct = w.addresses()
	}
	_ = wait.Sleep(ctx, greetingTime) // the peer may need further greetings
	return direct, len(direct) == 0 && w.switched.Load()
}

// Run watches the cards below the addresses `own` until ctx ends. It greets only while `receives` is true, so that the
// peer also notices a link that fails in one direction. Without the right to open a packet socket, it finds no cable.
func (w *Watcher) Run(ctx context.Context, cluster string, own func() []net.IP, receives func() bool) {
	s, err := openSocket()
	if err != nil {
		return
	}
	defer s.close()
	defer w.proofs.Store(nil)
	v := view{prefix: "fangnetz " + cluster + "\x00", peers: map[int]peer{}}
	for emptied := time.Now(); wait.Sleep(ctx, greetingPause) == nil; {
		if time.Since(v.inspected) >= inspectPause {
			v.inspect(own())
			w.cards.Store(v.cards())
		}
		// A frame may have waited since the previous round, however long this process has stalled.
		arrived := emptied
		emptied = time.Now()
		for card, text := range s.receive() {
			v.hear(card, text, arrived)
		}
		w.proofs.Store(new(v.proofs()))
		w.switched.Store(!v.switched.IsZero())
		if receives() {
			for _, p := range v.ports {
				s.send(p.card, v.prefix+p.hardware)
			}
		}
	}
}

// port is a card below a cluster address.
type port struct {
	card     int // the index of the link
	address  net.IP
	hardware string   // of the link that has the address, which is how the peer's neighbour table lists this host
	others   []string // the neighbours of all links on the card
	isWire   bool     // all traffic of the address leaves through this card, and through no tunnel
}

// peer is the host that greets on a card.
type peer struct {
	hardware    string
	first, last time.Time // of its uninterrupted greetings
}

// view is what a host knows about its ports.
type view struct {
	prefix    string // of a greeting; the sender's port.hardware follows
	links     netlink.Links
	ports     []port
	peers     map[int]peer // by card
	inspected time.Time
	switched  time.Time // the latest sign of a switch that forwards greetings
}

// inspect reads the ports. If that fails, there are none.
func (v *view) inspect(own []net.IP) {
	v.inspected, v.ports = time.Now(), nil
	if len(own) == 0 { // as with a quorum disk that is not a witness
		return
	}
	links, unread := netlink.Read()
	neighbours, unknown := netlink.Neighbours()
	if unread != nil || unknown != nil {
		return
	}
	v.links = links
	for _, ip := range own {
		if l, found := links.WithAddress(ip.String()); found {
			v.ports = append(v.ports, portsBelow(links, neighbours, l, ip)...)
		}
	}
}

func (v *view) cards() (n int64) {
	for _, l := range v.links {
		if l.Carrier && slices.ContainsFunc(v.ports, func(p port) bool { return p.card == l.Index }) {
			n++
		}
	}
	return n
}

func portsBelow(links netlink.Links, neighbours map[int][]string, l netlink.Link, address net.IP) (ports []port) {
	cards := links.Cards(l)
	for _, card := range cards {
		p := port{card: card.Index, address: address, hardware: l.Address, isWire: len(cards) == 1 && slices.Contains(wires, card.Kind)}
		for _, upper := range links {
			if slices.ContainsFunc(links.Cards(upper), func(c netlink.Link) bool { return c.Index == card.Index }) {
				p.others = append(p.others, neighbours[upper.Index]...)
			}
		}
		ports = append(ports, p)
	}
	return ports
}

// hear records a frame. A frame of another cluster, of this host, or of a second sender is the sign of a switch.
func (v *view) hear(card int, text string, at time.Time) {
	i := slices.IndexFunc(v.ports, func(p port) bool { return p.card == card })
	if i < 0 { // for example, the port of a guest
		return
	}
	const hardwareLength = 6 // padding may follow
	rest, ours := strings.CutPrefix(text, v.prefix)
	sender := rest[:min(len(rest), hardwareLength)]
	p := v.peers[card]
	if at.Sub(p.last) >= greetingTime {
		p = peer{hardware: sender, first: at}
		v.inspected = time.Time{} // the next round reads the neighbours again
	}
	p.last = at
	v.peers[card] = p
	looped := slices.ContainsFunc(v.links, func(l netlink.Link) bool { return l.Address == sender })
	shared := slices.ContainsFunc(v.ports[i].others, func(other string) bool { return other != sender })
	if !ours || looped || shared || sender != p.hardware {
		v.switched = at
	}
}

// proofs returns the latest proof of each cable. The greetings of one round prove nothing, because the frame that
// reveals a switch may still be on its way.
func (v *view) proofs() (all []proof) {
	if time.Since(v.switched) < switchTime {
		return nil
	}
	for _, port := range v.ports {
		if p := v.peers[port.card]; port.isWire && p.last.After(p.first) {
			all = append(all, proof{port.address, p.last.Add(greetingTime)})
		}
	}
	return all
}
