package setup

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"time"

	"fangnetz/internal/host/readiness"
	"fangnetz/internal/sys/ssh"
	"fangnetz/internal/sys/wait"
)

// Question asks a host to check itself. All hosts get their questions at the same time.
type Question struct {
	Self  string
	Nodes []string // the names to resolve
	Login []string // the nodes to log in to
	// Port is corosync's port. The host sends packets to the nodes in SendTo, and listens for those in Expect.
	Port           int
	SendTo, Expect []string
}

// Answer is what a host has found.
type Answer struct {
	Problems  []string
	Addresses map[string][]netip.Addr // by node name, sorted
	Unheard   []string                // the nodes in Question.Expect whose packets did not arrive
	Watchdog  bool                    // the host has a watchdog device
}

const (
	lookupTime = 10 * time.Second
	// exchangeTime is how long a host waits for the packets of the others. It also covers their later start.
	exchangeTime = 8 * time.Second
	packetPause  = 100 * time.Millisecond
	// AnswerTime limits Examine.
	AnswerTime = time.Minute
)

// Examine answers a Question on this host. It changes nothing.
func Examine(ctx context.Context, q Question) Answer {
	a := Answer{Addresses: map[string][]netip.Addr{}}
	for _, program := range []string{"cmand", "corosync", "virsh", Agent, "ipmitool"} {
		if _, err := exec.LookPath(program); err != nil {
			a.Problems = append(a.Problems, program+" is not installed")
		}
	}
	_, err := os.Stat("/dev/watchdog")
	a.Watchdog = err == nil
	a.resolve(ctx, q)
	logins := make(chan []string, 1)
	go func() { logins <- wait.Map(q.Login, 8, func(name string) string { return login(ctx, name) }) }()
	if own := a.Addresses[q.Self]; len(own) > 0 {
		a.exchange(ctx, q, own[0])
	}
	a.Problems = append(a.Problems, slices.DeleteFunc(<-logins, func(text string) bool { return text == "" })...)
	return a
}

// resolve looks all nodes up. It omits those whose addresses cannot carry cluster traffic.
func (a *Answer) resolve(ctx context.Context, q Question) {
	ctx, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()
	for _, name := range q.Nodes {
		found, err := net.DefaultResolver.LookupNetIP(ctx, "ip", name)
		for i := range found {
			found[i] = found[i].Unmap()
		}
		slices.SortFunc(found, netip.Addr.Compare)
		switch found = slices.DeleteFunc(slices.Compact(found), netip.Addr.IsLoopback); {
		case err != nil:
			a.Problems = append(a.Problems, fmt.Sprintf("the name %s does not resolve; add it to /etc/hosts", name))
		case len(found) == 0:
			a.Problems = append(a.Problems, fmt.Sprintf("the name %s resolves to a loopback address; give it its cluster address in /etc/hosts", name))
		default:
			a.Addresses[name] = found
		}
	}
}

func login(ctx context.Context, name string) string {
	ctx, cancel := context.WithTimeout(ctx, AnswerTime/2)
	defer cancel()
	conn, err := (&ssh.Dialer{}).Dial(ctx, ssh.Destination{Host: name})
	if err != nil {
		return fmt.Sprintf("cannot log in to %s: %v; try %s", name, err, readiness.LoginRemedy(name, err))
	}
	conn.Close()
	return ""
}

// exchange sends and receives packets as corosync would. A host that expects none leaves the port to its corosync.
func (a *Answer) exchange(ctx context.Context, q Question, own netip.Addr) {
	port := 0
	if len(q.Expect) > 0 {
		port = q.Port
	}
	conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(own, uint16(port))))
	if err != nil {
		a.Problems = append(a.Problems, fmt.Sprintf("cannot use the address of %s: %v; check /etc/hosts, and that corosync.service is stopped", q.Self, err))
		return
	}
	defer conn.Close()
	a.Unheard = slices.Clone(q.Expect)
	end, packet := time.Now().Add(exchangeTime), make([]byte, 512)
	if len(q.Expect) == 0 {
		end = time.Now().Add(exchangeTime / 2)
	}
	for len(q.SendTo)+len(q.Expect) > 0 && time.Now().Before(end) && ctx.Err() == nil {
		for _, name := range q.SendTo {
			if to := a.Addresses[name]; len(to) > 0 {
				// The receiver reports a packet that does not arrive.
				_, _ = conn.WriteToUDPAddrPort([]byte(q.Self), netip.AddrPortFrom(to[0], uint16(q.Port)))
			}
		}
		for _ = conn.SetReadDeadline(time.Now().Add(packetPause)); ; {
			n, err := conn.Read(packet)
			if err != nil {
				break
			}
			if i := slices.Index(a.Unheard, string(packet[:n])); i >= 0 {
				if a.Unheard = slices.Delete(a.Unheard, i, i+1); len(a.Unheard) == 0 {
					end = time.Now().Add(10 * packetPause) // the others may have only just begun to listen
				}
			}
		}
	}
}
