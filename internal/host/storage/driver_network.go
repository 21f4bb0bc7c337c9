package storage

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
)

// networkDriver handles the disks to which QEMU connects directly. A disk works if any of its servers
// does.
type networkDriver struct{}

func (networkDriver) name() string { return "network" }

// defaultPorts are the ports on which the servers of a protocol may listen.
var defaultPorts = map[string][]string{"iscsi": {"3260"}, "nbd": {"10809"}, "rbd": {"3300", "6789"}, "gluster": {"24007"},
	"http": {"80"}, "https": {"443"}, "ftp": {"21"}, "ftps": {"990"}, "ssh": {"22"}, "nfs": {"2049"}}

// Servers returns a probe target for each server of a network disk. Its Path lists the server's host:port
// addresses, separated by spaces.
func Servers(d domxml.Disk) (all []Target) {
	for _, h := range d.Source.Hosts {
		ports, name := defaultPorts[d.Source.Protocol], h.Name
		if h.Port != "" {
			ports, name = []string{h.Port}, net.JoinHostPort(h.Name, h.Port)
		}
		var addresses []string
		for _, port := range ports {
			addresses = append(addresses, net.JoinHostPort(h.Name, port))
		}
		if h.Name != "" && len(ports) > 0 {
			all = append(all, Target{Need: cluster.Need{Kind: cluster.NeedServer, Name: name + " (" + d.Source.Protocol + ")"}, Driver: "network", Path: strings.Join(addresses, " ")})
		}
	}
	return all
}

func (networkDriver) locate(_ context.Context, _ *Survey, d domxml.Disk) (Location, bool) {
	var names, addresses []string
	for _, server := range Servers(d) {
		names, addresses = append(names, server.Need.Name), append(addresses, server.Path)
	}
	if len(names) == 0 {
		return Location{}, d.Type == "network"
	}
	slices.Sort(names)
	need := cluster.Need{Kind: cluster.NeedServer, Name: strings.Join(names, " or ")}
	return Location{Targets: []Target{{Need: need, Driver: "network", Path: strings.Join(addresses, " ")}}}, true
}

const (
	serverTimeout = 3 * time.Second
	serverStagger = 200 * time.Millisecond // delay before the next address is tried in parallel
)

// probe succeeds if any address accepts a TCP connection. The attempts are staggered, so only one
// connection is made if the first address responds promptly.
func (networkDriver) probe(ctx context.Context, _ string, t Target) error {
	dialing, cancel := context.WithTimeout(ctx, serverTimeout)
	defer cancel()
	addresses := strings.Fields(t.Path)
	results := make(chan error, len(addresses))
	for i, address := range addresses {
		timer := time.AfterFunc(time.Duration(i)*min(serverStagger, time.Second/time.Duration(len(addresses))), func() {
			// The default resolver would reuse a DNS lookup that began before this probe.
			conn, err := (&net.Dialer{Resolver: new(net.Resolver)}).DialContext(dialing, "tcp", address)
			if err == nil {
				conn.Close()
			}
			results <- err
		})
		defer timer.Stop()
	}
	unresolved := 0
	for range addresses {
		err := <-results
		if err == nil {
			return nil
		}
		if _, ok := errors.AsType[*net.DNSError](err); ok {
			unresolved++
		}
	}
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case unresolved > 0: // Only new connections fail. A running VM keeps its existing connection.
		return &Outage{t, cluster.Blocker, "cannot be resolved"}
	}
	return &Outage{t, cluster.Failing, "is unreachable"}
}
