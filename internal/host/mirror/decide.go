package mirror

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/host/drbd"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// This file has the decisions. They are pure functions of the facts about one resource.

// Presence is what the cluster knows about the other node of a resource.
type Presence int

// The values of Presence.
const (
	Lost   Presence = iota // it may still write, or this node has no quorum
	Member                 // its cmand can be asked
	Down                   // it has been fenced, or has left
)

// Claim orders the two nodes when neither can give up its replica. Only the higher claim may fence.
type Claim int

// The values of Claim.
const (
	NoClaim   Claim = iota // no guest can continue here
	HasGuest               // the node has a QEMU or a start, which may be the target of a migration
	OwnsGuest              // the guest may continue only here
	NewerData              // the node has continued alone
)

// claimOf returns the claim of a node that has a VM's QEMU. `handover` is "" unless the node is the source of a migration.
func claimOf(handover cluster.Handover, settledOwner bool) Claim {
	switch {
	case handover.SourceMayResume(), handover == "" && settledOwner:
		return OwnsGuest
	case handover == "":
		return HasGuest
	}
	return NoClaim
}

// facts is what a node knows about one resource.
type facts struct {
	drbd.State
	drbd.Mark
	peer Presence
	// present and mayListPeer are those of the View, and entry is the resource's entry in View.Stale.
	present, mayListPeer bool
	entry                cluster.StaleReplica
	// doubted is set if the peer may have written alone since the connection ended.
	doubted bool
	used    bool  // a QEMU, a start or a disk move on this node needs the resource
	claim   Claim // of that use
	owner   bool  // the cluster has one of its VMs on this node
	busy    bool  // the cluster is starting, stopping or moving one of its VMs
	// rival is set if the peer reports its own copy as current.
	rival bool
}

// step is the next thing to do with a resource.
type step string

const (
	nothing      step = "nothing"
	refuse       step = "refuse"
	await        step = "wait"
	promote      step = "promote"
	demote       step = "demote"
	demotePeer   step = "demote the peer"
	disconnect   step = "disconnect"
	outdate      step = "outdate"
	outdatePeer  step = "outdate the peer"
	overrulePeer step = "overrule the peer"
	listPeer     step = "list the peer as stale"
	peerIsDown   step = "continue without the peer"
	reconnect    step = "connect again"
	settle       step = "settle the connection"
)

func (f facts) data() cluster.ReplicaData {
	switch {
	case f.Disk == drbd.Consistent, f.doubted && f.unconfirmed():
		return cluster.ReplicaDoubtful
	case f.Disk == drbd.UpToDate:
		return cluster.ReplicaCurrent
	case f.Disk == drbd.Outdated:
		return cluster.ReplicaOutdated
	}
	return cluster.ReplicaUnusable
}

func (f facts) link() cluster.MirrorState {
	switch {
	case !f.Up:
		return cluster.MirrorDown
	case f.InSync() && f.entry.Node != 0 && f.peer == Member: // a failover needs the removal of the entry
		return cluster.MirrorSyncing
	case f.InSync():
		return cluster.MirrorInSync
	case f.Syncing:
		return cluster.MirrorSyncing
	case f.Disk == drbd.Diskless, f.PeerDisk == drbd.Diskless:
		return cluster.MirrorDiskFailed
	case f.StandAlone && !f.Unbound:
		return cluster.MirrorStandAlone
	}
	return cluster.MirrorDisconnected
}

// absence is what a node may have missed of its peer.
type absence int

const (
	missedNothing absence = iota
	// missedFencing means that the cluster may have counted this node as down. That leaves no guest running here.
	missedFencing
	// missedEntries means that View.Stale can lack entries. The peer makes none for a guest that it does not own.
	missedEntries
)

// doubts returns the next value of facts.doubted. DRBD keeps calling a replica UpToDate while the peer continues
// without it, unless this node has outdated it.
func (f facts) doubts(a absence) bool {
	hasGuest := f.Primary && f.used
	mayBeTarget := f.Unsettled && f.claim != OwnsGuest // of a migration
	missed := a != missedNothing && !hasGuest || a == missedEntries && mayBeTarget
	return mayBeOld(f.State) || f.unconfirmed() && (f.doubted || missed)
}

// mayBeOld reports whether DRBD could make a replica UpToDate without a comparison. It does so whenever a whole replica
// meets a peer without a disk.
func mayBeOld(s drbd.State) bool { return s.Disk != drbd.UpToDate && s.Disk != drbd.Inconsistent }

// unconfirmed also holds beside a peer without a disk, until the replica is accepted.
func (f facts) unconfirmed() bool {
	return f.Unconfirmed() || f.Disk == drbd.UpToDate && f.PeerLacksDisk() && !f.accepted()
}

// accepted reports whether an administrator has promoted the replica, or the guest runs on it.
func (f facts) accepted() bool { return f.Primary && (!f.Promoted || f.claim == OwnsGuest) }

// ownsGuest reports whether the peer has no guest that could continue on its replica.
func (f facts) ownsGuest() bool {
	startsOrStops := f.owner && f.used && !f.Unsettled
	return f.Primary && (f.claim == OwnsGuest || startsOrStops)
}

// beforeStart returns the step that must precede the promotion for a start, or `promote` if there is none.
func (f facts) beforeStart() step {
	switch connects := f.peer == Member && !f.Connected && !f.StandAlone; {
	case f.data() == cluster.ReplicaDoubtful && connects: // both nodes have just booted
		return await
	case f.data() != cluster.ReplicaCurrent, f.Objection != "":
		return refuse
	case f.PeerPrimary && f.peer == Member:
		return demotePeer
	case f.PeerPrimary && f.Primary: // DRBD has yet to notice that the peer is dead
		return await
	case !f.Connected && f.Ahead() && f.peer == Member: // after a split brain, both replicas say that
		return outdatePeer
	}
	return promote
}

// afterLoss returns what the fence-peer handler does (I37). DRBD calls it when a Primary loses its peer, and for the
// promotion of a disconnected Secondary. A Primary is never refused, because its I/O would stay suspended.
func (f facts) afterLoss() step {
	switch wasDemoted := !f.Primary && f.Suspended && !f.used; {
	case !f.Up, f.Connected, wasDemoted, f.Ahead() && !f.Suspended:
		return nothing
	case f.Primary && f.Promoted && !f.used:
		return demote
	case f.data() == cluster.ReplicaCurrent && f.peer == Down:
		return peerIsDown
	case f.data() == cluster.ReplicaCurrent && f.peer == Member:
		return outdatePeer
	case f.data() == cluster.ReplicaCurrent && f.mayListPeer && f.ownsGuest():
		return listPeer
	case f.Primary:
		return await
	}
	return refuse
}

// LinkTimeout is how long a Primary waits for a member before it fences that member.
const LinkTimeout = 30 * time.Second

// Patience returns how long a node waits for a member that has not outdated its replica. Of two Primaries, the one that
// does not go first waits three times as long, so that they do not fence each other.
func Patience(goesFirst bool) time.Duration {
	if goesFirst {
		return LinkTimeout
	}
	return 3 * LinkTimeout
}

// mayFence reports whether a Primary fences a member that has not outdated its replica. `refusal` is nil if the
// member has not answered.
func mayFence(own Claim, refusal *Reply, lowerID bool, waited time.Duration) bool {
	if refusal != nil && refusal.Claim != own {
		return own > refusal.Claim && waited >= Patience(true)
	}
	return waited >= Patience(lowerID)
}

// toYield returns the next step of a node whose peer wants to continue alone.
func (f facts) toYield(op Op) step {
	switch {
	case f.Primary && f.used, f.Ahead() && op != Overrule:
		return refuse
	case f.Connected && op != Outdate: // the request is late
		return nothing
	case f.Connected: // DRBD here can need ten more seconds to notice the loss
		return disconnect
	case f.Primary:
		return demote
	case len(f.Current) > 0:
		return outdate
	}
	return nothing
}

// upkeep returns what a node does by itself.
func (f facts) upkeep() step {
	switch missedPeer := !f.Connected && f.Ahead() && f.peer == Member && f.rival; {
	case !f.Up, f.busy:
	case f.Promoted && !f.used && !f.owner: // on a Secondary, that only clears the mark
		return demote
	case missedPeer && f.Primary && f.claim == OwnsGuest:
		return overrulePeer
	case f.Primary && f.PeerPrimary:
	case f.Unsettled:
		return settle
	case f.Unbound && f.Steady:
		return reconnect
	}
	return nothing
}

// manages reports whether cmand manages a resource. `vms` have it as a disk, and `stacked` means that LVM or a
// similar layer uses it.
func manages(r drbd.Resource, vms int, stacked bool, services conf.StorageUses) bool {
	switch {
	case len(r.Self.Volumes) == 0, slices.Contains(services.Replicas, r.Name), slices.ContainsFunc(services.Devices, r.Has):
		return false
	case r.TwoPrimaries: // several VMs may rely on that
		return vms == 1
	}
	return vms > 0 || r.Generated && !stacked
}

// peerOf returns the other node of a resource, or 0. In a pair, the host name is ignored.
func peerOf(r drbd.Resource, c *conf.Config, self cluster.NodeID) cluster.NodeID {
	for _, n := range c.Nodes {
		if len(r.Peers) == 1 && n.ID != self && (len(c.Nodes) == 2 || drbd.SameHost(n.Name, r.Peers[0].Name)) {
			return n.ID
		}
	}
	return 0
}

// misconfiguration returns why a resource is never promoted, as the rest of a sentence about it, or "".
func misconfiguration(r drbd.Resource, running drbd.Settings, peer cluster.NodeID) string {
	switch {
	case r.Undefined:
		return "is up, but no file in " + drbd.ConfigDir + " has an 'on' section of it that matches this node's uname -n"
	case len(r.Missing) > 0:
		return fmt.Sprintf("lacks '%s' in %s; merge that into its sections on both nodes, and run drbdadm adjust %s", strings.Join(r.Missing, " "), r.Place, r.Name)
	case running.Unsafe:
		return "runs without 'protocol C' or 'fencing resource-and-stonith'; run drbdadm adjust " + r.Name
	case peer == 0:
		return "does not name exactly one other node of cluster.conf in " + r.Place
	}
	return ""
}
