package local

import (
	"errors"
	"slices"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/vmrecord"
)

// endRecordTask processes the result of a task that concerns VM records. It returns false if the caller must
// still process the result as usual.
//
// The results of a Stop and of a Find (a probe for running services) are delayed until this node has multicast
// its changes to the VM's record. Every start follows a Find on all nodes, so the VM starts with the final
// state of its previous run.
func (c *Core) endRecordTask(t *Task, ev rgmanager.Event) bool {
	switch a := t.Action.(type) {
	case RefreshRecord:
		result, _ := ev.(Refreshed)
		c.refreshed(t, a, result)
		return true
	case rgmanager.StoreRecords:
		c.records.storing--
		c.reportRecords(ev)
		if slices.ContainsFunc(a.Records, c.lacksRecord) {
			c.reportStoreFailure()
		}
		return true
	case rgmanager.SendRecords:
		c.recordsLoaded(a, ev)
		return true
	case rgmanager.Find:
		if found, ok := ev.(rgmanager.Found); ok && c.replica.Manager() != nil {
			c.answerAfterRefresh(t, a, found)
			return true
		}
	case rgmanager.Stop:
		canPublish := !a.Hard && !(c.leaving && c.unsaved != nil)
		if role, _ := c.recordRole(a.Service); role.Holder && canPublish && t.isVM(a.Service) {
			c.afterRefresh([]string{a.Service}, func(map[string]error) { c.endTask(t, ev) })
			return true
		}
	case rgmanager.Start:
		if c.replica.Manager() != nil && t.isVM(a.Service) {
			c.touch(a.Service)
		}
		if done, ok := ev.(rgmanager.Done); ok && done.Error != "" && !a.Record.Version.IsZero() {
			// The start may have failed because the stored record is damaged, so verify it and request it
			// again if needed.
			c.storeRecords(rgmanager.StoreRecords{On: c.local, Records: []rgmanager.RecordData{{Service: a.Service, Version: a.Record.Version}}})
		}
	}
	return false
}

func (c *Core) lacksRecord(r rgmanager.RecordData) bool {
	return c.records.stored[r.Service].Compare(r.Version) < 0
}

func (t *Task) isVM(service string) bool {
	svc := t.Conf.Service(service)
	return svc != nil && svc.VM != nil
}

// answerAfterRefresh rereads the stopped VMs that a Find names from libvirt, multicasts any changes to their
// records, and then sends the Find's result. If a VM was last run or edited on this node and its state cannot be
// read, the result has an error for that VM.
func (c *Core) answerAfterRefresh(t *Task, a rgmanager.Find, found rgmanager.Found) {
	found.Services = slices.Clone(found.Services)
	var names []string
	for i, q := range a.Services {
		seen := &found.Services[i]
		role, _ := c.recordRole(q.Service)
		mayHaveState := role.Holder || role.Version.IsZero() || seen.Defined || c.records.watched[q.Service] != nil
		if t.isVM(q.Service) && seen.Error == "" && !seen.Running && !seen.Unasked && mayHaveState {
			names = append(names, q.Service)
		}
		seen.Defined, seen.Unasked = false, false
	}
	c.afterRefresh(names, func(failed map[string]error) {
		for i, q := range a.Services {
			role, _ := c.recordRole(q.Service)
			if err := failed[q.Service]; err != nil && role.Holder && !conclusive(err) {
				found.Services[i].Error = err.Error()
			}
			found.Services[i].Firmware = c.records.watched[q.Service] != nil && c.records.watched[q.Service].firmware
		}
		c.endTask(t, found)
	})
}

// conclusive reports whether a RefreshRecord task that returned err has captured all of the VM's state that
// can be captured.
func conclusive(err error) bool {
	return err == nil || errors.Is(err, vmrecord.ErrUnrecordable) || errors.Is(err, vmrecord.ErrIncomplete)
}

// refreshed processes the result of a RefreshRecord task, and multicasts any change that the task has found.
func (c *Core) refreshed(t *Task, a RefreshRecord, result Refreshed) {
	vm, change := c.records.watched[a.Service], result.Change
	failure := ""
	if result.Err != nil {
		if failure = c.Conf().Secrets.Redact(result.Err.Error()); failure != vm.failure {
			c.log(LevelWarn, "cannot update the VM record; retrying at the next status check", "service", a.Service, "err", failure)
		}
	}
	vm.task, vm.failure, vm.repeat = nil, failure, result.Next == vmrecord.Soon
	vm.firmware = result.Next == vmrecord.BeforeFirstRun
	if c.replica.Manager() != nil {
		reported := ""
		if status := c.replica.Manager().RecordStatus(a.Service); status != nil {
			reported = status.Problem
		}
		problem := failure
		// An incomplete record is not reported as a problem, because that would prevent the VM from failing
		// over.
		if errors.Is(result.Err, vmrecord.ErrIncomplete) {
			problem = ""
		}
		// Only a refresh that began for an unwatched record, and could compare the VM with it, confirms the record.
		role, _ := c.recordRole(a.Service)
		unconfirmed := problem == "" && role.Unwatched && (!a.Role.Unwatched || vm.repeat)
		if change.Hash != "" || a.Role.Holder && conclusive(result.Err) && problem != reported && !unconfirmed {
			change.Node, change.Service, change.Problem = c.local, a.Service, problem
			vm.proposed = c.multicast(change)
		}
	}
	settled := !vm.dirty && !vm.proposed && failure == ""
	mayHaveState := result.Next != vmrecord.Never || a.Role.Holder || a.Role.Version.Holder == c.local
	if settled && !mayHaveState && a.Role.Quiet {
		delete(c.records.watched, a.Service)
	}
	c.releaseWaiters(a.Service, t, result.Err)
	c.refreshRecords()
}
