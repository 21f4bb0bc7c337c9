package local

import (
	"time"

	"fangnetz/internal/core/epoch"
	"fangnetz/internal/core/replica"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// Self is what a daemon knows of its node and of its own life.
type Self struct {
	Node     cluster.NodeID
	Boot     string                        // differs each time cmand starts
	Host     string                        // differs each time the host is booted
	Unfenced bool                          // since the host was booted
	Intent   SavedIntent                   // as read from disk
	Disarmed bool                          // by maintenance mode, since the host was booted
	Unclean  bool                          // this host went down without cmand having left
	Epochs   epoch.Epochs                  // that were remembered
	Expected int                           // votes, by cman_tool expected, since the host was booted; 0: as cluster.conf says
	InForce  bool                          // its cluster.conf was in force in that quorum
	Clock    func(now time.Time) time.Time // what this node's clock shows, where that is not now; for simulations
	Versions replica.Versions              // of the protocol that another release speaks, for tests; zero: replica.Spoken
	Watchdog time.Duration                 // after which an armed watchdog resets this host when it is not fed; 0: there is none

	// AlignHeartbeats: see Core.nextHeartbeat. Simulations leave it unset, to cover all phases of the nodes.
	AlignHeartbeats bool

	Storage *cluster.Storage // the latest report of the storage supervisor; nil: there is no supervisor

	Records     map[string]cluster.RecordVersion // the VM records on this node's disk, by service
	RecordKey   []byte                           // the public key for which other nodes encrypt VM records
	Definitions []string                         // services with a definition that release 0.1 or 0.2 stored
	Leftovers   []string                         // services whose outdated state is still in this node's libvirt
}

// replica is what the replica needs of it.
func (s Self) replica() replica.Self {
	return replica.Self{Member: rgmanager.Member{Node: s.Node, Host: s.Host, Unfenced: s.Unfenced, Watchdog: s.Watchdog.Milliseconds()}, Boot: s.Boot,
		Unclean: s.Unclean, Epochs: s.Epochs, Expected: s.Expected, InForce: s.InForce, Versions: s.Versions,
		Intent: s.Intent.Intent, Warm: s.Intent.Host == s.Host}
}
