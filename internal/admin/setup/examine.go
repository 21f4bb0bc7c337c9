package setup

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"slices"
	"time"

	"fangnetz/internal/admin/witness"
	"fangnetz/internal/host/readiness"
	"fangnetz/internal/sys/ssh"
	"fangnetz/internal/sys/wait"
)

// Question asks a host to check itself.
type Question struct {
	Nodes []string // the names to resolve
	Login []string // the nodes to log in to
	// Exchange replaces all other checks. Slow lookups would make the hosts miss each other's packets.
	Exchange *Exchange
	// Witness and Watchdog also replace the checks. Unlike them, they can change the host.
	Witness  *witness.Request `json:",omitempty"`
	Watchdog bool             `json:",omitempty"` // load softdog if the host has no watchdog device
}

// Answer is what a host has found.
type Answer struct {
	Problems    []string
	Addresses   map[string]netip.Addr // that corosync would use, by node name
	Unreachable []string              `json:"Unheard"` // the nodes in Exchange.Expect whose packets did not arrive

	Witness *witness.Reply `json:",omitempty"`
	Loaded  bool           `json:",omitempty"` // softdog has been loaded
	Armed   bool           `json:",omitempty"` // cmand uses the watchdog device
}

const (
	lookupTime = 10 * time.Second
	// AnswerTime limits Examine.
	AnswerTime = time.Minute
)

// Examine answers a Question on this host.
func Examine(ctx context.Context, q Question) Answer {
	switch {
	case q.Exchange != nil:
		return q.Exchange.run(ctx)
	case q.Witness != nil:
		return Answer{Witness: new(witness.Host{}.Do(ctx, *q.Witness))}
	case q.Watchdog:
		return loadWatchdog(ctx, "")
	}
	a := Answer{Addresses: map[string]netip.Addr{}}
	for _, program := range []string{"cmand", "corosync", "virsh", Agent, "ipmitool"} {
		if _, err := exec.LookPath(program); err != nil {
			a.Problems = append(a.Problems, program+" is not installed")
		}
	}
	a.resolve(ctx, q.Nodes)
	logins := wait.Map(q.Login, len(q.Login), func(name string) string { return login(ctx, name) })
	a.Problems = append(a.Problems, slices.DeleteFunc(logins, func(text string) bool { return text == "" })...)
	return a
}

// resolve looks all nodes up. It omits those whose addresses cannot carry cluster traffic.
func (a *Answer) resolve(ctx context.Context, names []string) {
	ctx, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()
	for i, found := range wait.Map(names, len(names), func(name string) []netip.Addr {
		found, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", name) // an error leaves it empty
		return found
	}) {
		var usable []netip.Addr
		for _, address := range found {
			if !address.IsLoopback() || len(names) == 1 { // a single node runs without corosync
				usable = append(usable, address.Unmap())
			}
		}
		switch {
		case len(found) == 0:
			a.Problems = append(a.Problems, fmt.Sprintf("the name %s does not resolve; add it to /etc/hosts", names[i]))
		case len(usable) == 0:
			a.Problems = append(a.Problems, fmt.Sprintf("the name %s resolves to a loopback address; give it its cluster address in /etc/hosts", names[i]))
		default:
			a.Addresses[names[i]] = slices.MinFunc(usable, netip.Addr.Compare)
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
