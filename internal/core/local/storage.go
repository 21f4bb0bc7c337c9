package local

import (
	"time"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// storageShutdownTimeout is how long a host that is shutting down waits for its storage to stop. cmand then
// exits with the DLM locks still held, and the other nodes fence this node.
const storageShutdownTimeout = 2 * time.Minute

// storageReport returns the state of this node's shared storage, for the other members.
func (c *Core) storageReport() cluster.Storage {
	switch report := c.self.Storage; {
	case report == nil:
		return cluster.Storage{}
	case report.State == "" && c.Conf().DLM.Wanted:
		// The configuration requires DLM, but the storage supervisor has not seen that configuration yet.
		return cluster.Storage{State: cluster.StorageStarting, Reason: "starting DLM"}
	default:
		return *report
	}
}

// SetStorage records a report from the storage supervisor, and multicasts it if it is new.
func (c *Core) SetStorage(now time.Time, report cluster.Storage) []Effect {
	c.begin(now)
	c.self.Storage = &report
	c.syncStorage()
	c.depart()
	c.setLeaveDeadline()
	return c.end()
}

// syncStorage sends the report if the replicated state has a different one.
func (c *Core) syncStorage() {
	m, report := c.replica.Manager(), c.storageReport()
	// Redact before comparing; otherwise the report never matches the replicated copy and is resent forever.
	report.Reason = c.Conf().Secrets.Redact(report.Reason)
	if m != nil && m.Member(c.local).Incarnation != 0 && !m.Storage(c.local).Equal(report) {
		c.multicast(rgmanager.StorageChanged{Node: c.local, At: c.timestamp(), Storage: report})
	}
}

// awaitStorageStop reports whether a node that has stopped its services must remain a member, because it
// still runs DLM. The wait for DLM to stop has a deadline only if the host is shutting down.
func (c *Core) awaitStorageStop() bool {
	if !c.storageReport().DLM {
		return false
	}
	if !c.stoppingStorage {
		c.stoppingStorage, c.leaveBy = true, time.Time{}
	}
	if c.hostShutdown && c.leaveBy.IsZero() {
		c.leaveBy = c.now.Add(storageShutdownTimeout)
	}
	return true
}

// LimitStorageStop records that the host is shutting down, so that a leaving node waits at most
// storageShutdownTimeout for its storage to stop.
func (c *Core) LimitStorageStop() {
	// Record the shutdown even if the storage stop has not begun: a leaving node may first remain a member so
	// that the other nodes keep quorum.
	c.hostShutdown = c.hostShutdown || c.leaving
	if c.stoppingStorage {
		c.awaitStorageStop()
	}
}

// StorageDemand returns whether this node's shared storage may start, must wait or must stop, and which DLM
// lockspaces the members have.
func (c *Core) StorageDemand(now time.Time) cluster.StorageDemand {
	demand := cluster.StorageDemand{Wait: "waiting for quorum", Leave: c.stoppingStorage, Shutdown: c.hostShutdown}
	m := c.replica.Manager()
	if m == nil || !c.InStep() || !c.isReceiving(now) {
		return demand
	}
	demand.Leave = demand.Leave || m.StopsStorage(c.local)
	demand.Wait, demand.Announced = m.StorageWait(c.local), m.Storage(c.local).DLM
	for _, id := range c.replica.Members() {
		demand.Lockspaces = append(demand.Lockspaces, m.Storage(id).Lockspaces...)
	}
	return demand
}

// PausesDLM reports whether dlm_controld must not run now. If `decided` is false, it stays as it is.
//
// When partitions with lockspaces merge, dlm_controld kills the corosync of the other side at once. That would cost
// the quorum which the fencing of that side needs. With outage_timeout, it is therefore paused without quorum, when it
// can do nothing anyway, and continues only on the side that keeps its guests.
func (c *Core) PausesDLM() (pause, decided bool) {
	m := c.replica.Manager()
	switch report := c.storageReport(); {
	case !report.DLM:
		return false, false
	case c.Conf().OutageTimeout == 0 || c.leaving || len(report.Lockspaces) == 0:
		return false, true
	case !c.lostAt.IsZero():
		return true, true
	case m == nil || !c.InStep() || !m.Quorate:
		return false, false
	}
	return m.Merged(c.local), true
}
