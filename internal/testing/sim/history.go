package sim

import (
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"fangnetz/internal/admin/scenario"
	"fangnetz/internal/admin/simhost"
	epochs "fangnetz/internal/core/epoch"
	"fangnetz/internal/core/local"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/vmrecord"
)

// backup is an image of a host's system disk.
type backup struct {
	disk    disk
	defined map[string]bool
	tpm     map[string]int
	images  map[string]string
}

func (b backup) clone() backup {
	records := map[string]map[string][]byte{}
	for name, files := range b.disk.vmRecords {
		records[name] = maps.Clone(files)
	}
	b.disk.vmRecords, b.defined, b.tpm = records, maps.Clone(b.defined), maps.Clone(b.tpm)
	b.images = maps.Clone(b.images)
	return b
}

func (h *host) backUp() { h.backup = new(backup{h.disk, h.Defined, h.TPM, h.Images}.clone()) }

// restore puts the backup on a host that is off.
func (h *host) restore() {
	if h.backup != nil && !h.powered {
		for name := range h.disk.vmRecords {
			if c, err := vmrecord.Read(simhost.RecordFiles{Data: h.disk.vmRecords}, name, vmrecord.Current); err == nil {
				h.s.overwritten[c.Version.Hash] = true
			}
		}
		b, recorded, before := h.backup.clone(), h.s.recordedWrites(), map[string]int{}
		for name := range h.s.untraceable {
			before[name] = h.storedTPM(name)
		}
		h.disk, h.Defined, h.TPM, h.Images, h.diskReplaced = b.disk, b.defined, b.tpm, b.images, true
		h.diskChangedAt = h.s.now
		earlier := h.s.untraceable
		h.s.untraceable = map[string]int{}
		for name, tpm := range earlier {
			if losesNothingMore := h.storedTPM(name) >= before[name]; losesNothingMore {
				h.s.untraceable[name] = tpm
			}
		}
		for _, a := range h.s.unwitnessed {
			if h.storedTPM(a.service) >= h.s.witnessed[a.service] {
				h.s.untraceable[a.service] = a.tpm
			}
		}
		h.s.forgetSettings(i11Restore, subject{})
		h.s.reviveSettings()
		h.s.forgetOverwritten()
		h.s.forgetImages(recorded)
		for name, write := range recorded {
			h.s.overwrittenWrites[name] = max(h.s.overwrittenWrites[name], write)
		}
		for name, tpm := range h.s.acknowledgedTPM {
			if h.s.exempt(i13Restore, subject{service: name, tpm: tpm}) {
				h.s.acknowledgedTPM[name] = h.s.newestStoredTPM(name)
			}
		}
	}
}

// recordedWrites returns, by VM, the latest write on the image in the newest record of the remaining hosts.
func (s *Sim) recordedWrites() map[string]int {
	writes, newest := map[string]int{}, map[string]cluster.RecordVersion{}
	for _, h := range s.hosts {
		for name := range h.disk.vmRecords {
			c, err := vmrecord.Read(simhost.RecordFiles{Data: h.disk.vmRecords}, name, vmrecord.Current)
			if err == nil && !h.gone && c.Version.Compare(newest[name]) >= 0 {
				writes[name], newest[name] = s.world.Content[simhost.RecordedImage(name, c.Record)], c.Version
			}
		}
	}
	return writes
}

// forgetImages forgets the writes to the images that no record names since a restore or a wipe. `before` is the result
// of recordedWrites before that event.
func (s *Sim) forgetImages(before map[string]int) {
	for name, write := range before {
		if s.exempt(i19Restore, subject{service: name, write: write}) {
			s.world.Written[name] = s.recordedWrites()[name]
		}
	}
}

// checkRollback checks that the stamp's serial makes no node wait that has kept its disk, and that the epochs accept.
func (s *Sim) checkRollback(p *process) {
	m := p.core.Manager()
	if m == nil || len(m.Stale.Awaited) == 0 || p.h.diskReplaced {
		return
	}
	// The manager can have a later epoch than this node, from a restored peer with which it has waited.
	stamp := cluster.EpochStamp{Epoch: m.Stale.DiskEpoch, Missed: m.Stale.DiskMissed}
	current := m.Roster.Of(p.h.ID) >= epochs.Lagging && !m.BehindDisk() && stamp.Needed() <= p.h.disk.record.Latest()
	if current && m.Stale.DiskSerial > m.RevisionToStore().Serial && s.violated(i15Rollback, subject{host: p.h}, true) {
		s.fail("I15", "node %d waits for changes that it never had, although it has missed none", p.h.ID)
	}
}

// acknowledgement is the moment at which a VM record was acknowledged.
type acknowledgement struct {
	service string
	tpm     int
	at      time.Duration
	members cluster.NodeIDs // of the quorum that acknowledged it
	late    bool            // a member was slow to store its serial
}

// stampDelay is the time within which a quorate cmand must tell qdiskd of an acknowledged record.
const stampDelay = 2 * time.Second

// withholdsEvents reports whether a host's cmand waits for a ring, or for the write of its epoch.
func (h *host) withholdsEvents() bool {
	persists := func(t *op) bool { _, is := t.task.Action.(local.Persist); return is }
	return h.proc != nil && (h.ring == nil || h.ring.torn || slices.ContainsFunc(h.proc.tasks, persists))
}

// noteWitnessed notes which records must have left a trace in a heartbeat that the host has written.
func (h *host) noteWitnessed(began time.Duration) {
	storesLate := func(o *host) bool {
		writes := func(t *op) bool {
			_, is := t.task.Action.(local.StoreIntent)
			return is && h.s.now-t.began > stampDelay.Milliseconds()/2
		}
		return o.proc != nil && (o.proc.stalledUntil > h.s.now || slices.ContainsFunc(o.proc.tasks, writes) || o.How("store", "") != simhost.Works)
	}
	// The stamp has only what all members have confirmed. A late confirmation, or the departure of its sender, also
	// needs a ring and a stored epoch. A cmand that is stalled or has no quorum tells qdiskd nothing.
	quorate := func(o *host) bool { return o.proc != nil && o.proc.hasQuorum() }
	late := slices.ContainsFunc(h.s.hosts, storesLate) || !slices.ContainsFunc(h.s.hosts, quorate)
	for i := range h.s.unwitnessed {
		if a := &h.s.unwitnessed[i]; late || a.late && slices.ContainsFunc(h.s.hosts, (*host).withholdsEvents) {
			a.at, a.late = h.s.uptime(), true
		}
	}
	if h.proc == nil || !h.proc.hasQuorum() {
		return
	}
	h.witness.stampedAt = h.s.now
	h.s.unwitnessed = slices.DeleteFunc(h.s.unwitnessed, func(a acknowledgement) bool {
		// A node that wakes from a hang still believes in its former quorum, and knows nothing of later records.
		stored := h.storedTPM(a.service) >= a.tpm
		traced := a.at+stampDelay <= began && (stored || a.members.Has(h.ID))
		if traced && (stored || !h.diskReplaced) {
			h.s.witnessed[a.service] = a.tpm
		}
		return traced
	})
}

// reviveSettings follows a restore that has overwritten the last copy of an unfreeze or unlock.
func (s *Sim) reviveSettings() {
	newest := slices.MaxFunc(s.hosts, func(a, b *host) int { return a.disk.intent.Revision.Compare(b.disk.intent.Revision) }).disk.intent
	for _, w := range s.requests.ordered {
		if w.verb == cluster.Freeze && newest.Services[w.service].Frozen || w.verb == cluster.Lock && newest.Locked {
			w.forgotten, w.superseded = w.forgotten || w.superseded, false
		}
	}
}

// settingsStored reports whether a remaining host has the acknowledged freeze and disable of a service on its disk.
func (s *Sim) settingsStored(name string) bool {
	_, frozen := s.frozen[name]
	_, disabled := s.disabled[name]
	return slices.ContainsFunc(s.hosts, func(h *host) bool {
		stored := h.disk.intent.Services[name]
		lacksOne := frozen && !stored.Frozen || disabled && stored.Want != "disabled"
		return !h.gone && !lacksOne
	})
}

// newestStoredTPM returns the newest TPM state of a VM that a remaining host has in its records.
func (s *Sim) newestStoredTPM(name string) (newest int) {
	for _, h := range s.hosts {
		if !h.gone {
			newest = max(newest, h.storedTPM(name))
		}
	}
	return newest
}

// NewHistory makes up a schedule in which a node returns with old or diverged state.
func NewHistory(seed uint64) *Schedule {
	p, r := New(seed), rand.New(rand.NewPCG(seed, 37))
	set := &p.settings
	if r.IntN(2) == 0 && !set.twoNode {
		set.device, set.weighted, set.expected = pick(r, quorumDevices...), false, 0
	}
	p.Commands = nil
	at := int64(10_000)
	then := func(least, most int64, verb string, args ...string) {
		at += between(r, least, most)
		p.Commands = append(p.Commands, Command{at, scenario.Command{Verb: verb, Args: args}})
	}
	for range 1 + r.IntN(2) {
		id, vm := pick(r, set.nodes...), "vm:"+pick(r, set.services...).name
		node, other := nodeName(id), nodeName(pick(r, set.nodes.Without(id)...))
		then(0, 5000, "relocate", vm, "on", node, "at", node)
		switch r.IntN(3) {
		case 0: // the store of another node fails for a while
			then(10_000, 20_000, "fails", "store", other, "cleanly")
			then(10_000, 30_000, "works", "store", other)
			fallthrough
		case 1: // it is restored from a backup
			then(10_000, 20_000, "backup", node)
			then(10_000, 40_000, pick(r, "disable", "disable", "enable"), vm, "at", node)
			then(0, 10_000, pick(r, "down", "shutdown"), node)
			then(15_000, 20_000, "restore", node)
			then(0, 0, "up", node)
		default: // each node runs the cluster without the other
			then(10_000, 20_000, "shutdown", node)
			then(15_000, 40_000, "shutdown", other)
			then(15_000, 20_000, "up", node)
			then(30_000, 60_000, pick(r, "disable", "disable", "enable"), vm, "at", node)
			if r.IntN(2) == 0 {
				then(10_000, 15_000, "shutdown", node)
				then(15_000, 15_000, "up", node)
			}
			then(0, 10_000, "up", other)
		}
		then(10_000, 20_000, "enable", vm, "on", pick(r, node, other), "at", node)
	}
	return p
}

// awaitsLostState reports whether the members wait for an administrator, because the stamp is ahead of them all. That
// is the right end of a run in which a system disk was replaced.
func (s *Sim) awaitsLostState() bool {
	waits := func(h *host) bool {
		return h.proc != nil && h.proc.core.Manager() != nil && h.proc.core.Manager().Stale.ByStamp == epochs.Wait
	}
	return slices.ContainsFunc(s.hosts, waits) && s.anyDiskReplaced()
}

// checkWitnessed is I13 without the exemptions for restored and wiped disks: a VM starts on each record that has left
// a trace on the witness.
func (s *Sim) checkWitnessed(h *host, name string, r *simhost.Run) {
	known := s.witnessed[name]
	if known > 0 && s.violated(i13Witnessed, subject{run: r, service: name}, h.TPM[name] < known) {
		s.fail("I13", "%s starts on node %d with TPM state %d, although the witness has recorded state %d", name, h.ID, h.TPM[name], known)
	}
	s.witnessed[name] = min(known, h.TPM[name])
}

// noteUnreadStamp forgets the witnessed records that are lost if a quorum forms without the stamp.
func (s *Sim) noteUnreadStamp(m *rgmanager.Manager) {
	if s.set.witnessVotes() && s.anyDiskReplaced() && s.exempt(i13Stamp, subject{manager: m}) {
		clear(s.witnessed)
		s.forgetImages(s.overwrittenWrites)
		clear(s.overwrittenWrites)
	}
}

// noteReusedEpoch marks the absent hosts whose epoch cannot show that they have missed a new quorum.
// A member with a replaced disk repeats epochs for another reason.
func (s *Sim) noteReusedEpoch(m *rgmanager.Manager) {
	if slices.ContainsFunc(s.hosts, func(h *host) bool { return h.diskReplaced && isMember(m, h.ID) }) {
		return
	}
	for _, h := range s.hosts {
		if latest := h.disk.record.Latest(); !isMember(m, h.ID) && latest >= m.Latest() {
			h.reusedEpoch = latest
		}
	}
}

func (s *Sim) anyDiskReplaced() bool {
	return slices.ContainsFunc(s.hosts, func(h *host) bool { return h.diskReplaced })
}

// forgetOverwritten forgets what a replaced disk has destroyed before a witness knew of it.
func (s *Sim) forgetOverwritten() {
	s.unwitnessed = slices.DeleteFunc(s.unwitnessed, func(a acknowledgement) bool { return s.newestStoredTPM(a.service) < a.tpm })
	maps.DeleteFunc(s.pushed, func(version int, text string) bool {
		return s.exempt(i5Restore, subject{stored: func(d disk) bool { return versionOf(d.conf) > version || d.conf == text }})
	})
	for _, w := range s.requests.ordered {
		lifted := map[cluster.Verb]func(disk) bool{
			cluster.Freeze: func(d disk) bool { return !d.intent.Services[w.service].Frozen },
			cluster.Lock:   func(d disk) bool { return !d.intent.Locked },
		}[w.verb]
		if w.superseded && lifted != nil && s.exempt(i5Restore, subject{stored: lifted}) {
			w.forgotten, w.superseded = true, false
		}
	}
	if s.maintenance.confirmed && s.exempt(i5Restore, subject{stored: func(d disk) bool { return d.intent.Maintenance.On }}) {
		s.maintenance.confirmed = false
	}
}

// witnessOutdated reports whether the witness has hung for as long as a host with its own disk had quorum, and its peer
// could not write it either. It is then a voter that lacks the last changes, like an outdated node.
func (s *Sim) witnessOutdated() bool {
	hung := func(h *host) bool {
		return h.witness.stalledUntil > 0 && h.witness.stampedAt < h.witness.stalledUntil+stampDelay.Milliseconds()
	}
	return slices.ContainsFunc(s.hosts, func(h *host) bool {
		wroteMeanwhile := func(o *host) bool { return !hung(o) && o.witness.stampedAt > h.witness.stalledSince }
		return !h.diskReplaced && hung(h) && !slices.ContainsFunc(s.hosts, wroteMeanwhile)
	})
}

// noteRestoredMajority notes a majority that forms with a restored node, and without a node that has newer settings.
func (s *Sim) noteRestoredMajority(m *rgmanager.Manager, v rgmanager.View) {
	restored := func(h *host) bool { return isMember(m, h.ID) && h.diskReplaced && h.backup != nil }
	hasNewer := func(h *host) bool {
		newer := h.disk.intent.Revision.Compare(v.Intent.Revision) > 0 || versionOf(h.disk.conf) > m.Conf().Version
		return newer && !isMember(m, h.ID)
	}
	untraceable := !m.Conf().DisjointQuorums() || s.witnessOutdated() || s.set.twoNode && s.set.file != ""
	if untraceable && slices.ContainsFunc(s.hosts, restored) && slices.ContainsFunc(s.hosts, hasNewer) {
		s.disturb(restoredMajority)
	}
}
