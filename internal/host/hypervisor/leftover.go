package hypervisor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/model/cluster"
)

// This file resumes or ends the copy that an interrupted migration leaves paused on its source.

func switchoverDir(runDir string) string { return filepath.Join(runDir, "migrations") }

// beginSwitchover records that a running VM is about to migrate. The caller must call Host.settle afterwards.
func (h *Host) beginSwitchover(ctx context.Context, here *conn, name string) (*switchover, error) {
	id, err := onDomain(ctx, here, h.limits.ask, name, (*libvirt.Domain).GetID)
	if err != nil {
		return nil, err
	}
	s := newSwitchover("", switchoverJournal{switchoverFormat, name, here.uri, id, cluster.HandoverPending})
	if _, unsettled := h.switchovers.LoadOrStore(name, s); unsettled {
		return nil, errors.New("libvirt has not yet ended the previous migration")
	}
	if h.runDir == "" {
		return s, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.file = filepath.Join(switchoverDir(h.runDir), journalName(name))
	if err := errors.Join(os.MkdirAll(switchoverDir(h.runDir), 0o700), s.store(cluster.HandoverPending)); err != nil {
		h.switchovers.Delete(name)
		return nil, err
	}
	return s, nil
}

// settleInterrupted settles the migrations during which an earlier cmand has died.
func (h *Host) settleInterrupted() {
	entries, _ := os.ReadDir(switchoverDir(h.runDir)) // it is missing after a boot
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), ".") { // an unfinished write
			continue
		}
		file := filepath.Join(switchoverDir(h.runDir), e.Name())
		j, err := readSwitchoverJournal(file)
		if err != nil || j.Format != switchoverFormat {
			h.note("", fmt.Sprintf("%s:1: not a migration in format %d; if its VM is paused here, do not resume it", file, switchoverFormat))
			continue
		}
		s := newSwitchover(file, j)
		h.switchovers.Store(j.VM, s)
		h.settle(s)
	}
}

// settle applies cluster.Handover.Leftover to the source's copy in the background, until that succeeds or the host is
// closed. The migration's connection to the source's libvirtd must be closed.
func (h *Host) settle(s *switchover) {
	s.revoke(errors.New("the migration has ended"))
	s.mu.Lock()
	s.settling = time.Now()
	j := s.journal
	s.mu.Unlock()
	h.mu.Lock()
	here := h.conn(j.URI)
	h.mu.Unlock()
	go func() {
		defer close(s.settled)
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		if j.Handover == cluster.HandoverPending { // settleOnce aborts it
			go (&job{conn: here, name: j.VM}).freeStuckCancel(ctx)
		}
		var ending time.Time
		for noted, pause := "", h.limits.again/10; !h.isClosed(); pause = min(2*pause, h.limits.again) {
			j.Handover = s.handover()
			done, err := h.settleOnce(ctx, here, j, &ending)
			if done {
				h.forgetSwitchover(s)
				return
			}
			if err != nil && err.Error() != noted {
				noted = err.Error()
				h.note(j.VM, "cannot clean up after the migration yet: "+noted)
			}
			time.Sleep(pause)
		}
	}()
}

func (h *Host) forgetSwitchover(s *switchover) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.file != "" {
		os.Remove(s.file) // after a failure, the next cmand finds nothing to do
	}
	s.file = "" // a late reply must not store it again
	h.switchovers.Delete(s.journal.VM)
}

// settleOnce takes one step, and reports whether nothing is left to do. It sets `ending` at its first attempt to end the copy.
func (h *Host) settleOnce(ctx context.Context, here *conn, j switchoverJournal, ending *time.Time) (done bool, err error) {
	source, err := query(ctx, here, j.VM+"/leftover", withDomain(j.VM, func(d *libvirt.Domain) (sourceCopy, error) { return readSourceCopy(d, j) }))
	if err != nil {
		return isNoDomain(err), err
	}
	if j.Handover.RanAgain(source.VM) {
		h.damaged(cluster.Damage{Service: "vm:" + j.VM, Text: "its copy on " + h.node + " ran again after a migration had handed the guest over, so two copies may have written to its disks"})
	}
	switch leftover := j.Handover.Leftover(source.VM); {
	case source.migrating:
		return false, ignore(act(ctx, here, h.limits.ask, j.VM, (*libvirt.Domain).AbortJob), libvirt.ERR_OPERATION_INVALID)
	case leftover == cluster.ResumeCopy:
		if err = act(ctx, here, h.limits.destroy, j.VM, (*libvirt.Domain).Resume); err == nil {
			h.note(j.VM, "resumed the guest, because its interrupted migration had not handed it over")
			h.setClock(ctx, here, j.VM)
		}
		return false, err
	case leftover == cluster.PauseCopy:
		return false, act(ctx, here, h.limits.destroy, j.VM, (*libvirt.Domain).Suspend)
	case leftover == cluster.EndCopy:
		*ending = cmp.Or(*ending, time.Now())
		if err = h.endCopy(ctx, here, j.VM, time.Since(*ending) > h.limits.ask); err == nil {
			h.note(j.VM, "ended the paused copy of an interrupted migration, because the target may have resumed the guest")
		}
		return false, err
	}
	return true, nil
}

// sourceCopy is the state of the run that a journal describes. It is zero if that run has ended.
type sourceCopy struct {
	cluster.VM
	migrating bool // libvirt still transfers the guest, and may yet pause it
}

func readSourceCopy(d *libvirt.Domain, j switchoverJournal) (c sourceCopy, err error) {
	if id, err := d.GetID(); err != nil || id != j.ID { // an inactive domain has no number
		return c, nil
	}
	// The job is read first, because its end changes the state. The call also waits while a new libvirtd recovers it.
	job, err := d.GetJobStats(0)
	if j.Handover == cluster.HandoverPending {
		if err != nil {
			return c, err
		}
		c.migrating = migratesOut(*job)
	}
	c.VM, err = readState(d)
	return c, err
}

// endCopy ends the source's paused copy as a completed migration does. After a plain destroy, libvirt would give the
// images back to root, and on NFS the guest on the target would lose its disks.
//
// libvirt has no call for that, but accepts the confirmation of a new migration. That migration fails at its invalid
// URI, and the relay turns the cancellation into a confirmation. The definition stays, as after a failover.
//
// libvirt refuses that until it has noticed the end of the interrupted migration, so only the last attempt destroys the copy.
func (h *Host) endCopy(ctx context.Context, here *conn, name string, last bool) error {
	confirm := func(m message) error {
		if m.is(rpcConfirm) {
			m.clearCancelled()
		}
		return nil
	}
	relay, err := h.relaySource(here, name, confirm)
	if err == nil {
		defer relay.close()
		_, err = do(ctx, relay.conn, h.limits.destroy, func(ctx context.Context, l *link) (*libvirt.Domain, error) {
			return withDomain(name, func(d *libvirt.Domain) (*libvirt.Domain, error) {
				// With these flags, libvirt accepts any cache mode and any migrate_tls_force.
				return d.Migrate3(l.Connect, &libvirt.DomainMigrateParameters{URISet: true, URI: "none://"}, libvirt.MIGRATE_UNSAFE|libvirt.MIGRATE_TLS)
			})(ctx, l)
		})
		if isUnanswered(err) {
			return err
		}
	}
	if m, _, err := here.lookup(ctx, name); err != nil || m.State != "paused" {
		return err
	}
	if !last {
		return cmp.Or(err, errors.New("the copy is still paused"))
	}
	h.note(name, fmt.Sprintf("destroying the paused copy of a migration, because libvirt has not ended it (%v); "+
		"libvirt may give the images back to root, so check their owner if the guest gets I/O errors on the target", err))
	return ignore(act(ctx, here, h.limits.destroy, name, (*libvirt.Domain).Destroy), libvirt.ERR_NO_DOMAIN, libvirt.ERR_OPERATION_INVALID)
}

// awaitSettled gives the cleanup after a migration a moment, so that the cluster rarely sees a leftover copy. An empty
// name stands for all VMs.
func (h *Host) awaitSettled(ctx context.Context, name string) {
	for vm, value := range h.switchovers.Range {
		s := value.(*switchover)
		s.mu.Lock()
		began := s.settling
		s.mu.Unlock()
		if concerned := name == "" || vm == name; concerned && !began.IsZero() {
			s.await(ctx, time.Until(began.Add(h.limits.monitor)))
		}
	}
}

// await waits until the source's copy is settled, for at most `limit`.
func (s *switchover) await(ctx context.Context, limit time.Duration) {
	select {
	case <-s.settled:
	case <-ctx.Done():
	case <-time.After(limit):
	}
}

// markLeftover shows a copy that must not resume as paused by its migration. libvirt keeps the reason of an earlier pause,
// for which a stop or a request would resume it.
func (h *Host) markLeftover(m cluster.VM) cluster.VM {
	if s, ok := h.switchovers.Load(m.Name); ok && s.(*switchover).handover().Leftover(m) == cluster.EndCopy {
		m.Reason = "migrating"
	}
	return m
}
