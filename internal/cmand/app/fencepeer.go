package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/host/drbd"
	"fangnetz/internal/host/mirror"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

const (
	// exitPeerFenced makes DRBD mark the peer as outdated and resume I/O. After exit status 1,
	// I/O stays suspended and a promotion fails.
	exitPeerFenced = exitCode(mirror.PeerDown)

	linkInterval = 5 * time.Second
)

// awaitVerdict is DRBD's fence-peer handler for a resource that cmand manages. It returns nil for any other. DRBD calls
// the handler only once, so a suspended Primary waits for cmand without a timeout.
func awaitVerdict(ctx context.Context, client *wire.Client) error {
	resource := os.Getenv("DRBD_RESOURCE")
	for drbd.ReadMark(resource) != nil {
		answer, err := client.FencePeer(ctx, wire.FencePeerRequest{Resource: resource})
		if err == nil && mirror.Verdict(answer.Status) == mirror.Unmanaged {
			break
		} else if err == nil {
			return exitCode(answer.Status)
		}
		devices, unread := drbd.Read(ctx)
		s := drbd.StateOf(devices, resource)
		if waits := unread != nil || s.Primary && s.Suspended; !waits || wait.Sleep(ctx, time.Second) != nil {
			return err
		}
	}
	return nil
}

// fencePeer is the handler for the other resources. It waits for the cluster's own fencing, and fences the peer itself
// only if the peer remains a member.
func fencePeer(ctx context.Context, client *wire.Client) error {
	resource := os.Getenv("DRBD_RESOURCE")
	// DRBD 9 names the peer in DRBD_NODE_ID_<id>, and DRBD 8.4 in DRBD_PEERS.
	host := cmp.Or(os.Getenv("DRBD_NODE_ID_"+os.Getenv("DRBD_PEER_NODE_ID")), os.Getenv("DRBD_PEERS"))
	if resource == "" {
		return usageError{errors.New("DRBD_RESOURCE is not set; only DRBD runs this command")}
	}
	for memberSince := time.Now(); ; {
		primary, err := checkSurvivor(ctx, resource, host)
		if err != nil {
			return err
		}
		status, err := client.Status(ctx)
		if err != nil {
			return err
		}
		peer, err := peerNode(status, host)
		if err != nil {
			return err
		}
		waiting, cancel := context.WithTimeout(ctx, linkInterval)
		err = client.FenceForDLM(waiting, wire.DLMFenceRequest{Peer: peer.ID})
		expired := waiting.Err() != nil
		cancel()
		timeout := mirror.Patience(status.Local < peer.ID || !primary)
		stays := status.Quorate && peer.Online && len(status.Fencing) == 0
		switch {
		case err == nil:
			return exitPeerFenced
		case !expired:
			return err
		case !stays && primary:
			memberSince = time.Now()
		case time.Since(memberSince) < timeout:
		case !primary:
			return fmt.Errorf("cannot promote DRBD resource %s: %s may have newer data; connect the resource first", resource, peer.Name)
		default:
			return fenceMember(ctx, client, resource, host, peer.Name)
		}
	}
}

// fenceMember fences a peer whose replication link is still down.
func fenceMember(ctx context.Context, client *wire.Client, resource, host, node string) error {
	if _, err := checkSurvivor(ctx, resource, host); err != nil {
		return err
	}
	answer, err := client.Fence(ctx, wire.FenceRequest{Node: node, Action: wire.FenceOff, Requester: wire.FencePeerHandler})
	if err == nil && answer.Result == wire.FenceSuccess {
		return exitPeerFenced
	}
	return fmt.Errorf("cannot fence %s: %w", node, cmp.Or(err, errors.New(answer.Problem)))
}

// checkSurvivor returns an error if fencing the DRBD peer would be wrong: this node's copy of the resource is
// missing or not up to date, or the peer is connected again.
func checkSurvivor(ctx context.Context, resource, host string) (primary bool, err error) {
	devices, err := drbd.Read(ctx)
	devices = slices.DeleteFunc(devices, func(d drbd.Device) bool { return d.Resource != resource })
	if len(devices) == 0 {
		return false, cmp.Or(err, fmt.Errorf("DRBD has no resource %s", resource))
	}
	for _, d := range devices {
		peers := d.PeersNamed(host)
		switch {
		case !d.Current():
			return false, fmt.Errorf("DRBD device %s is %s, so it cannot replace its peer", d.Path, d.Disk)
		case len(peers) > 0 && !slices.ContainsFunc(peers, func(p drbd.Peer) bool { return !p.Connected() }):
			return false, fmt.Errorf("DRBD resource %s is connected again", resource)
		}
	}
	return devices[0].IsPrimary(), nil
}

// peerNode returns the other node that has the given host name. In a two-node cluster, the name is ignored.
func peerNode(status cluster.Status, host string) (cluster.Member, error) {
	others := slices.DeleteFunc(slices.Clone(status.Members), func(m cluster.Member) bool {
		return !m.Configured || m.QuorumDevice || m.ID == status.Local
	})
	if len(others) > 1 {
		others = slices.DeleteFunc(others, func(m cluster.Member) bool { return !drbd.SameHost(m.Name, host) })
	}
	if len(others) != 1 {
		return cluster.Member{}, fmt.Errorf("DRBD's peer %q does not name one other node of cluster.conf", host)
	}
	return others[0], nil
}
