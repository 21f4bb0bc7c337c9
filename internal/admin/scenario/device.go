package scenario

import (
	"errors"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// quorumVerbs are the commands for the quorum device and the expected votes.
var quorumVerbs = []verb{
	{name: "device-down", help: "make the quorum disk or arbiter fail", run: (*World).switchDevice},
	{name: "device-up", help: "restore the quorum disk or arbiter", run: (*World).switchDevice},
	{name: "expected", syntax: "NUMBER", help: "run cman_tool expected -e", run: (*World).expectVotes},
}

func (w *World) switchDevice(v string, _ *args) error {
	if w.m.Conf().Device().Kind == "" {
		return errors.New("cluster.conf has neither <quorumd> nor <arbiter>")
	}
	w.deviceDown = v == "device-down"
	if w.begun {
		w.repeatView()
	}
	return nil
}

func (w *World) expectVotes(_ string, a *args) error {
	from, err := w.asked(0)
	if err != nil {
		return err
	}
	if a.number["NUMBER"] < 1 {
		return errors.New("expected votes must be at least 1")
	}
	w.step(rgmanager.Expected{From: from, At: w.now, By: "root@" + w.name(from), Votes: a.number["NUMBER"]})
	w.repeatView()
	return nil
}

// votes reports whether the nodes in the corosync membership have quorum. A working quorum device adds its
// votes.
func (w *World) votes() bool {
	t := w.m.Conf().Tally(w.reached, w.reached, w.m.ExpectedOverride)
	return len(w.reached) > 0 && (t.EnoughWithoutDevice() || t.Enough() && !w.deviceDown)
}

// storeEpochs writes the epoch (the sequence number of the quorum) to the simulated disks of the members, and
// to the simulated quorum disk unless it is down.
func (w *World) storeEpochs() {
	if !w.m.Quorate || w.m.Roster.IsZero() {
		return
	}
	for _, id := range w.up {
		w.epochs[id] = w.m.Epochs()
	}
	if !w.deviceDown {
		w.epochStamp = w.epochStamp.Merge(w.m.EpochStamp())
	}
}

// confirmStores tells the manager that the members have stored their state, and reports the epoch on the
// quorum disk if the manager is waiting for it.
func (w *World) confirmStores() {
	if w.confirming || !w.m.Quorate || w.m.Roster.IsZero() {
		return
	}
	w.confirming = true
	defer func() { w.confirming = false }()
	for _, id := range w.up {
		if stored := (rgmanager.IntentStored{Node: id, Incarnation: w.m.Incarnation(id), Revision: w.m.Revision}); w.confirmed[id] != stored {
			w.confirmed[id] = stored
			w.step(stored)
		}
	}
	if w.m.AwaitsDiskEpoch() && !w.deviceDown {
		w.step(rgmanager.DiskEpoch{Ring: w.m.Ring, Epoch: w.epochStamp.Epoch, Missed: w.epochStamp.Missed})
	}
}

// loadEpochs sets the epochs of an inquorate manager to the latest ones that any member has stored.
func (w *World) loadEpochs() {
	for _, id := range w.up {
		if e := w.epochs[id]; !w.m.Quorate && e.Latest() > w.m.Latest() {
			w.m.SetEpochs(e)
		}
	}
}

// Status returns the manager's status, including the quorum device.
func (w *World) Status() cluster.Status {
	st := w.m.Status(0)
	if d := w.m.Conf().Device(); d.Kind != "" {
		st.Device = &cluster.QuorumDevice{Kind: d.Kind, Votes: d.Votes, Running: true, Voting: !w.deviceDown}
	}
	return st
}
