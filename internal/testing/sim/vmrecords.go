package sim

import (
	"bytes"
	"errors"
	"slices"

	"fangnetz/internal/admin/simhost"
	"fangnetz/internal/core/local"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/vmrecord"
)

// tpmInterval is the time between two TPM writes in the cluster, in milliseconds.
const tpmInterval = 7000

// labelCipher stands in for encryption: only the recipients that a message lists can open it.
type labelCipher []byte

func (c labelCipher) PublicKey() []byte { return c }

func (labelCipher) Seal(payload []byte, keys [][]byte) ([]byte, error) {
	return slices.Concat(bytes.Join(keys, []byte(" ")), []byte("\n"), payload), nil
}

func (c labelCipher) Open(sealed []byte) ([]byte, error) {
	keys, payload, _ := bytes.Cut(sealed, []byte("\n"))
	if !slices.ContainsFunc(bytes.Fields(keys), func(key []byte) bool { return bytes.Equal(key, c) }) {
		return nil, errors.New("not a recipient")
	}
	return payload, nil
}

func (p *process) openRecords(self *local.Self) {
	h := p.h
	files := simhost.RecordFiles{Data: h.disk.vmRecords, Full: func() bool { return h.How("store", "") != simhost.Works }}
	var err error
	if p.records, err = vmrecord.Open(files, h.ID); err != nil {
		h.s.fail("I13", "node %d cannot read its VM records: %v", h.ID, err)
	}
	self.Records, self.RecordKey, self.Leftovers = p.records.Versions(), []byte(p.boot()), p.records.Leftovers()
}

// writeTPMs has the running VMs write to their TPMs in turn. Every third notification is lost.
func (s *Sim) writeTPMs() {
	if s.faultsOff {
		return
	}
	s.after(tpmInterval, s.writeTPMs)
	turn := int(s.now / tpmInterval)
	h := s.hosts[turn%len(s.hosts)]
	for _, name := range h.Names() {
		if !isVM(name) {
			continue
		}
		h.WriteTPM(name)
		s.trace(h.ID, "%s writes %d to its TPM", name, h.TPM[name])
		if p := h.proc; p != nil && h.TPM[name]%3 != 0 {
			p.input(func() []local.Effect {
				return p.core.Changed(s.time(), cluster.VMEvent{VM: cluster.VM{Name: vmOf(name)}, FilesOnly: true})
			})
		}
	}
}

// noteAcknowledgedRecords remembers the records for which clusvcadm --sync would now succeed.
func (s *Sim) noteAcknowledgedRecords(p *process, ev rgmanager.Event) {
	report, _ := ev.(rgmanager.RecordsReported)
	m := p.core.Manager()
	for name := range report.Stored {
		role, ok := m.RecordRole(name, p.h.ID)
		// A lone two_node member cannot know whether its peer has continued from an earlier state.
		diverged := s.set.twoNode && slices.ContainsFunc(m.MayRunOn(name), func(id cluster.NodeID) bool { return m.Member(id).Incarnation == 0 })
		if !ok || diverged || !m.RecordStatus(name).Current() || !m.StampDurable() {
			continue
		}
		c, err := p.records.Newest(name)
		if err != nil || c.Version != role.Version {
			continue
		}
		// A former holder can publish a write that its failure had lost. If the VM has since run
		// elsewhere without that write, the later run counts.
		tpm, last := simhost.RecordedTPM(c.Record), s.lastRan[name]
		if superseded := last != nil && last.ID != c.Version.Holder && last.TPM[name] < tpm; !superseded {
			s.acknowledgedTPM[name] = max(s.acknowledgedTPM[name], tpm)
		}
	}
}

// recordLost reports whether the newest record of a VM exists only on nodes that will not return, or was wiped.
func (s *Sim) recordLost(m *rgmanager.Manager, name string) bool {
	r := m.VMRecords[name]
	tookItAlong := func(h *host) bool { return h.gone && (h.ID == r.Version.Holder || s.storedOn(h, name, r.Version)) }
	return s.recordAway(m, name) && (slices.ContainsFunc(s.hosts, tookItAlong) || s.wanted["wipe"])
}

func (s *Sim) storedOn(h *host, name string, v cluster.RecordVersion) bool {
	c, err := vmrecord.Read(simhost.RecordFiles{Data: h.disk.vmRecords}, name, vmrecord.Current)
	return err == nil && c.Version.Hash == v.Hash
}

// recordAway reports whether only nodes without a running cmand have the newest record of a VM.
func (s *Sim) recordAway(m *rgmanager.Manager, name string) bool {
	newest := m.VMRecords[name].Version
	available := slices.ContainsFunc(s.hosts, func(h *host) bool { return h.proc != nil && h.proc.records.Has(name, newest) })
	contentKept := slices.ContainsFunc(s.hosts, func(h *host) bool { return h.proc == nil && s.storedOn(h, name, newest) })
	holderless := m.VMRecords[name].Renumbered || !newest.IsZero() && (contentKept || s.wanted["wipe"])
	return (s.host(newest.Holder) != nil || holderless) && !available
}

// checkRecordAtStart checks I13: a VM starts on its newest acknowledged record.
//
// The guarantee does not cover wiped disks, or a VM that an administrator has started with virsh on
// other state. With two_node it needs both nodes, and clocks that order their histories.
func (s *Sim) checkRecordAtStart(h *host, name string, r *simhost.Run) {
	if s.quorumDevice.shared || s.wanted["wipe"] || r.ByHand || s.tampered[name] {
		return
	}
	unordered := func(o *host) bool {
		return s.split || o.skew != 0 || h.proc == nil || h.proc.core.Manager() == nil || h.proc.core.Manager().Member(o.ID).Incarnation == 0
	}
	// The running node has decided on this start before it had the records of the one that has just joined.
	orderedAlone := func(o *op) bool {
		a, ok := o.task.Action.(rgmanager.Start)
		return ok && a.Service == name && o.began < h.proc.viewAt
	}
	joinedLate := h.proc != nil && (h.proc.viewAt > h.proc.quorateAt+brief && s.now-h.proc.viewAt < 5000 || slices.ContainsFunc(h.proc.tasks, orderedAlone))
	if s.set.twoNode && (joinedLate || slices.ContainsFunc(s.hosts, unordered)) {
		s.acknowledgedTPM[name] = min(s.acknowledgedTPM[name], h.TPM[name])
	}
	if h.TPM[name] < s.acknowledgedTPM[name] {
		s.fail("I13", "%s starts on node %d with TPM state %d, but all members had stored state %d", name, h.ID, h.TPM[name], s.acknowledgedTPM[name])
	}
}

// checkLeftovers checks that a former holder has removed its copy of a VM that runs elsewhere.
func (s *Sim) checkLeftovers(listed []*host) {
	for _, h := range listed {
		for _, name := range h.proc.records.Leftovers() {
			role, ok := h.proc.core.Manager().RecordRole(name, h.ID)
			heldElsewhere := ok && role.Quiet && !role.Holder && role.Version.Holder != h.ID
			if heldElsewhere && h.Runs[name] == nil && !s.tampered[name] && h.proc.records.Has(name, role.Version) {
				s.fail("I13", "node %d keeps an outdated copy of %s", h.ID, name)
			}
		}
	}
}
