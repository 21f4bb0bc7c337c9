package local

import (
	"fmt"

	"fangnetz/internal/core/epoch"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// Persist is the task that writes cluster.conf and then the record of a new quorum. These files determine
// which nodes may form a cluster later. This node sends no event or reply until both are on disk.
//
// The daemon retries a failed write for two minutes, while its services keep running. A full disk does not
// prevent writing the record, which needs no new space, and rarely prevents writing cluster.conf. If the
// write still fails, the daemon stops this node's VMs and exits. The other nodes can then start them at
// once, without fencing this node.
type Persist struct {
	On           cluster.NodeID
	Config       string                 // text of cluster.conf; empty leaves the file unchanged
	epoch.Epochs                        // epochs for the record; zero leaves the record unchanged
	Cluster      string                 // the cluster's name
	Version      int                    // the active config_version
	Members      cluster.NodeIDs        // members of the quorum
	QuorumDisk   bool                   // also write the epoch to the quorum disk
	Watchdog     rgmanager.WatchdogMode // mode to apply and record; empty leaves it unchanged
}

// Node returns the node that runs the task.
func (a Persist) Node() cluster.NodeID { return a.On }

func (a Persist) String() string {
	text := "persist"
	if a.Watchdog != "" {
		text += " watchdog " + string(a.Watchdog)
	}
	if a.Config != "" {
		text += fmt.Sprintf(" version %d", a.Version)
	}
	if a.Latest() != 0 {
		text += fmt.Sprintf(" epoch %d, promised %d", a.Epoch, a.Latest())
	}
	return text
}

// persist queues a Persist. Later effects that depend on it are deferred until it finishes.
func (c *Core) persist(a Persist) {
	c.persisting++
	c.queue(c.task(a, configKey))
}

// persisted processes the result of a Persist. After the last one, it releases the deferred effects.
func (c *Core) persisted(end rgmanager.Done) {
	if end.Error != "" {
		c.finish(fmt.Errorf("%s", end.Error))
		return
	}
	c.persisting--
	c.releaseDeferred()
	if m := c.replica.Manager(); m != nil && m.Restored(c.local) {
		c.syncIntent()
	}
}
