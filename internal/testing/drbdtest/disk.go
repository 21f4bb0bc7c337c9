package drbdtest

import (
	"errors"

	"fangnetz/internal/host/drbd"
)

// Disk is the condition of the disk that has a host's volumes. It lasts across a boot.
type Disk int

// The values of Disk. A disk that works again has the data and the metadata that it last had.
const (
	DiskWorks   Disk = iota
	DiskMissing      // no volume can be attached, as when the disk is late at boot
	DiskFailed       // DRBD also detaches the volumes that it has
	DiskHangs        // writes and commands wait for it
)

// partial is the generation of an Inconsistent replica.
const partial = -1

// SetDisk changes the condition of the host's disk.
func (h *Host) SetDisk(d Disk) {
	h.pair.do(func() {
		h.disk = d
		for _, r := range h.replicas {
			if d == DiskFailed {
				r.loseDisk()
			}
		}
	})
}

// ReplaceDisk gives the host a blank disk with new metadata, as ccs --addmirror does. It leaves a volume whose
// generation the other host lacks, because no rule could save those writes.
func (h *Host) ReplaceDisk() {
	h.pair.do(func() {
		h.disk = DiskWorks
		for _, r := range h.replicas {
			if !r.diverged && r.peer.disk != drbd.Inconsistent && r.peer.last == h.pair.written[r.name] {
				r.loseDisk()
				r.trace("is blank")
				r.metadata = metadata{disk: drbd.Inconsistent, generation: partial}
			}
		}
	})
}

func (r *replica) loseDisk() {
	if !r.diskless {
		r.trace("loses its disk")
		r.failed = true
		r.dropDisk()
	}
}

// dropDisk leaves the state with which the next attachment begins.
func (r *replica) dropDisk() {
	r.diskless, r.syncLeft = true, 0
	if r.disk == drbd.UpToDate && !r.peerOutdated {
		r.disk = drbd.Consistent
	}
}

func (r *replica) attach() error {
	inUse := r.primary || r.connected && r.peerPrimary
	switch {
	case !r.up, !r.diskless:
		return errors.New("the device is missing, or has a disk")
	case r.host.disk != DiskWorks:
		return errors.New("cannot open the volume")
	case r.connected && !r.reaches():
		return errors.New("the connection is lost during the negotiation")
	case inUse && !(r.connected && r.peer.current()) && r.generation != r.exposed:
		return errors.New("can only attach to the data that the device has served")
	}
	r.trace("attaches its disk")
	if r.connected && r.peer.refusesPeer() {
		r.loseConnection()
		r.peer.loseConnection()
	}
	wasPrimary := r.primary
	r.diskless, r.primary = false, false // a Primary that has no disk yet may become the target
	accepted := !r.connected || r.compare()
	r.diskless, r.primary = !accepted, wasPrimary
	if !accepted {
		return errStateChange
	}
	r.failed, r.exposed = false, r.generation
	return nil
}

// repair is the administrator, who attaches a failed disk when it works again, and connects a Primary that has refused its
// peer. A volume that was missing at boot is left to cmand.
func (r *replica) repair() {
	if r.failed {
		_ = r.attach() // the next tick tries again
	}
	if r.refused && !r.diskless && r.host.address != 0 {
		r.refused, r.standAlone = false, false
	}
}

// Accept is an administrator's drbdadm primary --force beside a peer without a disk. The writes that the replica
// lacks no longer count.
func (h *Host) Accept(resource string) {
	h.pair.do(func() {
		r := h.named(resource)
		if !r.reaches() || !r.current() || !r.peer.diskless || r.peer.primary {
			h.pair.fail("node %d cannot accept its replica of %s", h.ID, resource)
		}
		r.primary, h.pair.written[resource] = true, r.last
	})
}
