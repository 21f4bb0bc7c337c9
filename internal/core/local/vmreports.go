package local

import (
	"maps"
	"slices"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// sendBatch is the maximum number of VM records in one message. The SendRecords task also limits their total
// size.
const sendBatch = 100

// reportQueue allows this node at most one undelivered RecordsReported event, and merges later reports into
// the next one. Heartbeats use the same corosync channel, and would arrive too late if they queued behind the
// records of a thousand VMs.
type reportQueue struct {
	next      rgmanager.RecordsReported
	inFlight  bool
	requested []string // services whose records are to be sent, sorted
	loading   bool     // a SendRecords task is in progress
}

// queueRecords schedules the VM records of these services to be sent to the members that lack them.
func (c *Core) queueRecords(services []string) {
	q := &c.records.reports
	q.requested = slices.Compact(slices.Sorted(slices.Values(slices.Concat(q.requested, services))))
	c.flushReports()
}

// recordsLoaded processes the result of SendRecords, and requeues the records that did not fit into the
// message.
func (c *Core) recordsLoaded(a rgmanager.SendRecords, ev rgmanager.Event) {
	report, _ := ev.(rgmanager.RecordsReported)
	c.queueRecords(a.Services[len(report.Sent)+len(report.Missing):])
	c.records.reports.loading = false
	c.reportRecords(ev)
}

// reportRecords merges the result of a StoreRecords or SendRecords task into the next RecordsReported event,
// and updates the list of record versions that are on this node's disk.
func (c *Core) reportRecords(ev rgmanager.Event) {
	report, _ := ev.(rgmanager.RecordsReported)
	next := &c.records.reports.next
	if next.Stored == nil {
		next.Stored = map[string]cluster.RecordVersion{}
	}
	for _, name := range report.Missing {
		if c.records.stored[name].Holder == c.local {
			c.touch(name) // the VM's state in this node's libvirt may be outdated
		}
		delete(c.records.stored, name)
		delete(next.Stored, name)
	}
	for name, version := range report.Stored {
		if version.Compare(c.records.stored[name]) > 0 {
			if c.records.stored[name].Holder == c.local && version.Holder != c.local {
				// Another node holds the VM's newest state, so the state in this node's libvirt is outdated.
				c.touch(name)
			}
			c.records.stored[name] = version
		}
		next.Stored[name] = c.records.stored[name]
	}
	next.Missing, next.Sent = append(next.Missing, report.Missing...), append(next.Sent, report.Sent...)
	c.flushReports()
}

// flushReports multicasts the queued report, unless an earlier one is still undelivered. It omits the stored
// versions for which the manager already counts this node as up to date. It then starts to load the next batch
// of requested records.
func (c *Core) flushReports() {
	q, m := &c.records.reports, c.replica.Manager()
	if m == nil {
		*q = reportQueue{loading: q.loading}
		return
	}
	if q.inFlight {
		return
	}
	report := q.next
	q.next, report.Node = rgmanager.RecordsReported{}, c.local
	maps.DeleteFunc(report.Stored, func(name string, _ cluster.RecordVersion) bool {
		status := m.RecordStatus(name)
		return status != nil && !status.Behind.Has(c.local)
	})
	if len(report.Stored)+len(report.Missing)+len(report.Sent) > 0 {
		q.inFlight = c.multicast(report)
	}
	if q.loading {
		return
	}
	var batch []string
	for ; len(q.requested) > 0 && len(batch) < sendBatch; q.requested = q.requested[1:] {
		if m.RecordNeeded(q.requested[0]) {
			batch = append(batch, q.requested[0])
		}
	}
	if q.loading = len(batch) > 0; q.loading {
		c.start(c.recordTask(rgmanager.SendRecords{On: c.local, Services: batch}))
	}
}
