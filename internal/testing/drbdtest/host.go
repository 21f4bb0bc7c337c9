package drbdtest

import (
	"context"
	"errors"
	"slices"
	"time"

	"fangnetz/internal/host/drbd"
	"fangnetz/internal/host/mirror"
	"fangnetz/internal/model/cluster"
)

// Host is one of the two servers. Pair.mu guards it.
type Host struct {
	ID       cluster.NodeID
	pair     *Pair
	replicas []*replica
	powerOff func()
	renamed  bool  // no section of DRBD's files has its name
	address  int64 // see mirror.System.AddressID
	disk     Disk
	crashIn  int // see Crash
	crashed  func()
	memory
}

// memory is what a host loses in a power cut.
type memory struct {
	boot     context.Context // nil while the host is off
	frozen   bool
	process  *Process // the latest cmand
	marks    map[string]*drbd.Mark
	trust    mirror.Trust
	lapsedAt time.Time // see mirror.System
}

func (h *Host) named(resource string) *replica {
	return h.replicas[slices.IndexFunc(h.replicas, func(r *replica) bool { return r.name == resource })]
}

func (h *Host) answers() bool { return h.boot != nil && !h.frozen }

// On reports whether the host has power.
func (h *Host) On() (on bool) {
	h.pair.do(func() { on = h.boot != nil })
	return on
}

// PowerOff cuts the host's power.
func (h *Host) PowerOff() {
	h.pair.do(func() {
		if h.boot == nil {
			return
		}
		h.pair.trace("node %d is off", h.ID)
		h.powerOff()
		h.memory = memory{}
		for _, r := range h.replicas {
			r.detach()
		}
	})
}

// Freeze makes the host stand still, or continue. Its DRBD notices nothing meanwhile.
func (h *Host) Freeze(frozen bool) { h.pair.do(func() { h.frozen = frozen && h.boot != nil }) }

// NoteLapse records that the host's short lease has lapsed.
func (h *Host) NoteLapse() { h.pair.do(func() { h.lapsedAt = time.Now() }) }

// SetAddress adds or removes the host's replication address. That lasts across a boot.
func (h *Host) SetAddress(present bool) {
	h.pair.do(func() {
		if !present {
			h.address = 0
		} else if h.address == 0 {
			h.address = time.Now().UnixNano()
		}
	})
}

// Crash kills the host's cmand at the nth point from now, and then calls `crashed`. There is a point before and after each
// DRBD command and each change of a file. The count continues in a later cmand. 0 cancels it.
func (h *Host) Crash(n int, crashed func()) { h.pair.do(func() { h.crashIn, h.crashed = n, crashed }) }

// Rename changes the host name, or restores it.
func (h *Host) Rename(renamed bool) { h.pair.do(func() { h.renamed = renamed }) }

func (h *Host) awaitThaw(boot context.Context) {
	for frozen := true; boot.Err() == nil; time.Sleep(Tick) {
		h.pair.do(func() { frozen = h.frozen })
		if !frozen {
			return
		}
	}
}

// Guest returns the state of the guest on a resource.
func (h *Host) Guest(resource string) (g Guest) {
	h.pair.do(func() { g = h.named(resource).guest })
	return g
}

// SetGuest opens, pauses or closes the device of a resource. Only a Primary can be opened, and a guest whose writes are
// suspended cannot exit.
func (h *Host) SetGuest(resource string, g Guest) (err error) {
	h.pair.do(func() {
		switch r := h.named(resource); {
		case g != NoGuest && !r.primary:
			err = errors.New("wrong medium type")
		case g == NoGuest && r.guest == Writing && r.suspended:
			err = errors.New("QEMU waits for its disk")
		case g != r.guest:
			r.trace("the guest is %s", [...]string{"off", "paused", "writing"}[g])
			r.guest = g
		}
	})
	return err
}

// State returns what DRBD on this host shows of a resource.
func (h *Host) State(resource string) (s drbd.State) {
	h.pair.do(func() {
		if r := h.named(resource); r.up {
			s = drbd.StateOf([]drbd.Device{r.device()}, resource)
		}
	})
	return s
}

// Objection returns why cmand refuses a resource, as the readiness check reads it.
func (h *Host) Objection(resource string) (text string) {
	h.pair.do(func() {
		if m := h.marks[resource]; m != nil {
			text = m.Objection
		}
	})
	return text
}

// MayMigrate is the hypervisor's check of a migration away from this host.
func (h *Host) MayMigrate(resource string) (may bool) {
	h.pair.do(func() { may = h.named(resource).device().CheckMigration("") == nil })
	return may
}

// Reaches reports whether the connection of a resource really works.
func (h *Host) Reaches(resource string) (reaches bool) {
	h.pair.do(func() { reaches = h.named(resource).reaches() })
	return reaches
}

// Disconnect is an administrator's drbdadm disconnect.
func (h *Host) Disconnect(resource string) {
	h.pair.do(func() {
		h.named(resource).part()
		h.named(resource).standAlone = true
	})
}
