package sim

import (
	"bytes"
	"cmp"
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
		if isVM(name) {
			h.changeVM(name, false)
		}
	}
}

// changeVM changes the state of a running VM. The TPM stands for all that a record contains. Every
// third notification is lost, unless it is `reliable` like libvirt's event for a snapshot.
func (h *host) changeVM(name string, reliable bool) {
	s, p := h.s, h.proc
	if h.Runs[name].Health.Fault == cluster.FaultSuspended {
		return
	}
	if !h.Runs[name].Manual && !h.cut && !s.forks[location{name, h.ID}] {
		h.WriteDisk(name)
	}
	h.WriteTPM(name)
	s.trace(h.ID, "%s writes %d to its TPM", name, h.TPM[name])
	if p == nil {
		return
	}
	// A cluster that does not watch a VM knows that its record may be old, so it must not use it.
	m := p.core.Manager()
	unwatched := p.hasQuorum() && m.Conf().Service(name) == nil && m.VMRecords[name].Version.Holder == h.ID
	if unwatched {
		s.acknowledgedTPM[name] = h.TPM[name]
	}
	if reliable || h.TPM[name]%3 != 0 {
		p.input(func() []local.Effect {
			return p.core.Changed(s.time(), cluster.VMEvent{VM: cluster.VM{Name: vmOf(name)}, FilesOnly: true})
		})
	}
}

// noteAcknowledgedRecords remembers the records for which clusvcadm --sync would now succeed.
func (s *Sim) noteAcknowledgedRecords(p *process, ev rgmanager.Event) {
	report, _ := ev.(rgmanager.RecordsReported)
	m := p.core.Manager()
	if changed, ok := ev.(rgmanager.RecordChanged); ok {
		s.noteAdoptedCopy(m, changed)
		if v := m.VMRecords[changed.Service].Version; v.Holder == changed.Node && v.Hash == changed.Hash && s.createdIn[v] == 0 {
			s.createdIn[v] = s.host(v.Holder).Boots
		}
	}
	for name := range report.Stored {
		role, ok := m.RecordRole(name, p.h.ID)
		if ok && m.RecordStatus(name).Current() && m.EpochStampDurable() {
			s.acknowledgeRecord(p, name, role.Version)
		}
	}
}

// acknowledgeRecord notes that a cmand has promised that a record is durable.
func (s *Sim) acknowledgeRecord(p *process, name string, v cluster.RecordVersion) {
	c, err := p.records.Newest(name)
	if err != nil || c.Version != v {
		return
	}
	tpm := simhost.RecordedTPM(c.Record)
	about := subject{host: p.h, manager: p.core.Manager(), service: name, holder: v.Holder, tpm: tpm}
	if !s.exempt(i13Acknowledged, about) && tpm > s.acknowledgedTPM[name] {
		s.acknowledgedTPM[name] = tpm
		s.unwitnessed = append(s.unwitnessed, acknowledgement{service: name, tpm: tpm, at: s.uptime(), members: p.core.Members()})
	}
}

// recordLost reports whether the newest record of a VM exists only on nodes that will not return, or was wiped.
// It is also lost if no node had stored it when its holder rebooted.
func (s *Sim) recordLost(m *rgmanager.Manager, name string) bool {
	r := m.VMRecords[name]
	tookItAlong := func(h *host) bool {
		staysAway := h.gone || m.Conf().NodeByID(h.ID) == nil
		return staysAway && (h.ID == r.Version.Holder || s.storedOn(h, name, r.Version))
	}
	holderRebooted := s.createdIn[r.Version] != 0 && s.host(r.Version.Holder).Boots != s.createdIn[r.Version]
	onlyInMemory := r.CreatedIn != "" && holderRebooted && !slices.ContainsFunc(s.hosts, func(h *host) bool { return s.storedOn(h, name, r.Version) })
	lost := onlyInMemory || slices.ContainsFunc(s.hosts, tookItAlong) || s.lostState(name) || s.destroyedByRestore(name, r.Version)
	return lost && s.recordAway(m, name) && !s.wasAbandoned(m, name)
}

// destroyedByRestore reports whether a restored backup has overwritten the last copy of a record.
func (s *Sim) destroyedByRestore(name string, v cluster.RecordVersion) bool {
	return s.overwritten[v.Hash] && !slices.ContainsFunc(s.hosts, func(h *host) bool { return s.storedOn(h, name, v) })
}

func (s *Sim) storedOn(h *host, name string, v cluster.RecordVersion) bool {
	c, err := vmrecord.Read(simhost.RecordFiles{Data: h.disk.vmRecords}, name, vmrecord.Current)
	return err == nil && c.Version.Hash == v.Hash
}

// recordAway reports whether only unlisted nodes and those without a running cmand have the newest record of a VM.
func (s *Sim) recordAway(m *rgmanager.Manager, name string) bool {
	newest := m.VMRecords[name].Version
	canJoin := func(h *host) bool { return h.proc != nil && m.Conf().NodeByID(h.ID) != nil }
	available := slices.ContainsFunc(s.hosts, func(h *host) bool { return canJoin(h) && h.proc.records.Has(name, newest) })
	contentKept := slices.ContainsFunc(s.hosts, func(h *host) bool { return !canJoin(h) && s.storedOn(h, name, newest) })
	erased := s.lostState(name) || s.destroyedByRestore(name, newest)
	holderless := m.VMRecords[name].Renumbered || !newest.IsZero() && (contentKept || erased)
	return (s.host(newest.Holder) != nil || holderless) && !available
}

// quorumHasAcknowledged reports whether a member of a host's quorum has the acknowledged record of
// a VM on its disk, and has had the time to report it.
func (s *Sim) quorumHasAcknowledged(h *host, name string) bool {
	const sameView = 1000 // milliseconds within which all members see one view
	p := h.proc
	return p != nil && slices.ContainsFunc(p.members, func(member member) bool {
		o := s.host(member.id)
		if o.proc == nil {
			return false
		}
		joined := p.joinedAt[member.id]
		joinedTooLate := joined > p.quorateAt+sameView && h.startBegan(name, joined+calm)
		return !joinedTooLate && o.storedTPM(name) >= s.acknowledgedTPM[name]
	})
}

// storedTPM returns the TPM state in a host's record of a VM, or 0.
func (h *host) storedTPM(name string) int {
	c, err := vmrecord.Read(simhost.RecordFiles{Data: h.disk.vmRecords}, name, vmrecord.Current)
	if err != nil {
		return 0
	}
	return simhost.RecordedTPM(c.Record)
}

// checkRecordAtStart checks I13: a VM starts on its newest acknowledged record.
func (s *Sim) checkRecordAtStart(h *host, name string, r *simhost.Run) {
	acknowledged := s.acknowledgedTPM[name]
	if acknowledged == 0 {
		return
	}
	if s.violated(i13Start, subject{host: h, service: name, run: r}, h.TPM[name] < acknowledged) {
		s.fail("I13", "%s starts on node %d with TPM state %d, but state %d was acknowledged or written while unmanaged", name, h.ID, h.TPM[name], acknowledged)
	}
	s.acknowledgedTPM[name] = min(acknowledged, h.TPM[name]) // after an excused start, the older state counts
}

// checkRecordKept checks that a VM that is whole again still has its newest acknowledged state (I13).
// It forgets a state that was lost under an exemption.
func (s *Sim) checkRecordKept(p *process, name string) {
	s.forgetLostImage(p.h, name)
	acknowledged, kept := s.acknowledgedTPM[name], s.newestStoredTPM(name)
	_, stale := p.core.Manager().Unwatched[name]
	stopped := len(s.runsOn(name)) == 0
	if acknowledged == 0 || stopped && stale {
		return // checkRecordAtStart applies when the wait for the holder ends
	}
	tookItAlong := func(h *host) bool { return h.gone && h.storedTPM(name) >= acknowledged }
	away := stopped && kept < acknowledged && slices.ContainsFunc(s.hosts, tookItAlong)
	if away && !s.exempt(i13Kept, subject{host: p.h, service: name}) {
		return // checkRecordAtStart applies if the VM starts
	}
	for _, id := range s.runsOn(name) { // a running VM counts, unless virsh has started it without a TPM
		kept = cmp.Or(s.host(id).TPM[name], kept)
	}
	if s.violated(i13Kept, subject{host: p.h, service: name}, kept < acknowledged) {
		s.fail("I13", "%s continues with TPM state %d, but state %d was acknowledged", name, kept, acknowledged)
	}
	s.acknowledgedTPM[name] = min(acknowledged, kept)
}

// checkLeftovers checks that a former holder has removed its copy of a VM that runs elsewhere.
func (s *Sim) checkLeftovers(listed []*host) {
	for _, h := range listed {
		for _, name := range h.outdatedCopies() {
			if s.violated(i13Leftover, subject{service: name}, true) {
				s.fail("I13", "node %d keeps an outdated copy of %s", h.ID, name)
			}
		}
	}
}

// outdatedCopies returns the VMs that a member keeps in libvirt, although another node holds them.
func (h *host) outdatedCopies() []string {
	return slices.DeleteFunc(h.proc.records.Leftovers(), func(name string) bool {
		role, ok := h.proc.core.Manager().RecordRole(name, h.ID)
		heldElsewhere := ok && role.Quiet && !role.Holder && role.Version.Holder != h.ID
		standsIn := role.Offered && h.TPM[name] == h.storedTPM(name) // the copy is current, and is there to be edited
		outdated := heldElsewhere && !standsIn && h.Runs[name] == nil && h.proc.records.Has(name, role.Version)
		return !outdated
	})
}
