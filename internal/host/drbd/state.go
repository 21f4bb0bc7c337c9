package drbd

import (
	"cmp"
	"slices"
	"strings"
)

// The lasting states of a disk.
const (
	Diskless     = "Diskless"
	Inconsistent = "Inconsistent"
	Outdated     = "Outdated"
	Unknown      = "DUnknown"
	Consistent   = "Consistent" // whole, but the peer may have newer data
	UpToDate     = "UpToDate"
)

// rank orders the states of a disk. The brief ones, such as Attaching, come first.
func rank(disk string) int {
	return slices.Index([]string{Diskless, Inconsistent, Outdated, Unknown, Consistent, UpToDate}, disk)
}

// State sums up the volumes of a resource with one peer. It is zero if the resource is down.
type State struct {
	Up, Primary, Suspended bool
	Connected, PeerPrimary bool
	StandAlone             bool     // DRBD does not try to connect
	Disk, PeerDisk         string   // the worst of all volumes
	Current                []string // the devices that are UpToDate
	Syncing, SyncPaused    bool
	Size                   int64    // in KiB
	Missing                int64    // the data that only one node has, in KiB
	Percent                int      // of the data that both nodes have, while Syncing
	Activity               Activity // of the volumes that have pending requests
}

// StateOf returns the state of one resource.
func StateOf(devices []Device, resource string) (s State) {
	for _, d := range devices {
		if d.Resource != resource {
			continue
		}
		p := Peer{Connection: "StandAlone"}
		if len(d.Peers) > 0 {
			p = d.Peers[0]
		}
		if !s.Up {
			s = State{Up: true, Primary: d.IsPrimary(), Suspended: d.Suspended, Connected: p.Connected(), PeerPrimary: p.Role == primary,
				StandAlone: p.Connection == "StandAlone", Disk: UpToDate, PeerDisk: UpToDate}
		}
		s.Connected = s.Connected && p.Replication != "Off" // the handshake can still fail
		s.Disk, s.PeerDisk = worse(s.Disk, d.Disk), worse(s.PeerDisk, cmp.Or(p.Disk, Unknown))
		s.Syncing = s.Syncing || strings.Contains(p.Replication, "Sync") || strings.HasPrefix(p.Replication, "WFBitMap")
		s.SyncPaused = s.SyncPaused || strings.HasPrefix(p.Replication, "PausedSync")
		if d.Disk == UpToDate {
			s.Current = append(s.Current, d.Path)
		}
		if d.Activity.Pending {
			s.Activity = Activity{true, s.Activity.Completed + d.Activity.Completed}
		}
		s.Size, s.Missing = s.Size+d.Size, s.Missing+p.OutOfSync
	}
	if s.Syncing && s.Size > s.Missing {
		s.Percent = min(99, int(100*(s.Size-s.Missing)/s.Size))
	}
	return s
}

func worse(a, b string) string {
	if rank(b) < rank(a) {
		return b
	}
	return a
}

// InSync reports whether both nodes have every write.
func (s State) InSync() bool {
	return s.Connected && !s.Syncing && s.Disk == UpToDate && s.PeerDisk == UpToDate
}

// Ahead reports whether DRBD has recorded that only this replica is current.
func (s State) Ahead() bool { return s.Disk == UpToDate && rank(s.PeerDisk) < rank(Unknown) }

// Unconfirmed reports whether the replica was current when the connection ended, and nothing is known of the peer.
func (s State) Unconfirmed() bool { return !s.Connected && s.Disk == UpToDate && !s.Ahead() }

// PeerLacksDisk reports whether the connected peer has no data with which DRBD could compare this replica.
func (s State) PeerLacksDisk() bool { return s.Connected && rank(s.PeerDisk) < rank(Inconsistent) }
