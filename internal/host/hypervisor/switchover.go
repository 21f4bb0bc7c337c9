package hypervisor

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"fangnetz/internal/model/cluster"
)

// switchover follows the cluster.Handover of one migration, and enforces its rule on the calls to both libvirtds.
//
// cmand coordinates the migration, so neither libvirtd resumes the guest after the transfer unless cmand passes a call to
// it. If cmand or a connection dies, the target discards a copy that it has not resumed, and the source stays paused.
type switchover struct {
	file    string // of the journal; empty if nothing is stored
	settled chan struct{}

	// unrevoked ends when the finish call may no longer be sent.
	unrevoked context.Context
	stop      context.CancelCauseFunc
	discarded atomic.Bool // the target is told that the migration has failed, or never gets the finish call

	mu       sync.Mutex
	journal  switchoverJournal
	settling time.Time // when the migration ended; zero while it runs
}

func newSwitchover(file string, j switchoverJournal) *switchover {
	s := &switchover{file: file, journal: j, settled: make(chan struct{})}
	s.unrevoked, s.stop = context.WithCancelCause(context.Background())
	return s
}

func (s *switchover) handover() cluster.Handover {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.journal.Handover
}

// store writes the journal with a new stage. The file is in a tmpfs, and does not outlive the guest's QEMU. The caller
// holds s.mu.
func (s *switchover) store(stage cluster.Handover) error {
	if s.file == "" {
		return nil
	}
	j := s.journal
	j.Handover = stage
	if err := j.write(s.file); err != nil {
		return fmt.Errorf("cannot record the state of the migration: %w", err)
	}
	return nil
}

// revoke keeps a finish call that has not left from ever leaving, and reports whether the source may resume the guest.
func (s *switchover) revoke(why error) (stays bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stop(why)
	return s.journal.Handover.SourceMayResume()
}

// release gives the guest up. The finish call may leave only after it has succeeded.
func (s *switchover) release() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := context.Cause(s.unrevoked); err != nil {
		return err
	}
	if err := s.store(cluster.HandoverSent); err != nil {
		return err
	}
	s.journal.Handover = cluster.HandoverSent
	return nil
}

// finishCall filters the calls to the target. `admit` runs while the guest is paused, and can refuse the switchover.
func (s *switchover) finishCall(m message, admit func(context.Context) error) error {
	if !m.is(rpcFinish) {
		return nil
	}
	if m.cancelled() {
		s.discarded.Store(true)
		return nil
	}
	err := admit(s.unrevoked)
	if err == nil {
		err = s.release()
	}
	s.discarded.Store(err != nil)
	return err
}

// finishReply filters the target's replies.
func (s *switchover) finishReply(m message) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case !m.is(rpcFinish) || s.journal.Handover != cluster.HandoverSent:
	case !m.failed():
		s.journal.Handover = cluster.HandoverDone
	case m.failedInDriver():
		s.journal.Handover = cluster.HandoverRefused
		_ = s.store(cluster.HandoverRefused) // without it, the next cmand ends a copy that it could have resumed
	}
	return nil
}

var errHandedOver = errors.New("the target may have resumed the guest, so the source does not")

// confirmCall filters the calls to the source. After a lost reply, libvirt's client asks the source to resume the guest.
func (s *switchover) confirmCall(m message) error {
	if m.is(rpcConfirm) && m.cancelled() && !s.handover().SourceMayResume() {
		return errHandedOver
	}
	return nil
}
