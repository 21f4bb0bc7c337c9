package simhost

import (
	"cmp"
	"context"

	"fangnetz/internal/model/cluster"
)

// ImageOf returns the image of a VM's only disk on this host: that of the running guest, or else of its last run here.
func (h *Host) ImageOf(service string) string { return cmp.Or(h.Images[service], image(service)) }

// Busy returns the libvirt job of a VM.
func (h Hypervisor) Busy(_ context.Context, name string) (job string, err error) {
	err = h.onState("jobs", vmPrefix+name, func() {
		if r := h.Runs[vmPrefix+name]; r != nil {
			job = r.Job
		}
	})
	return job, err
}

// EndJobs ends the libvirt job of a VM.
func (h Hypervisor) EndJobs(_ context.Context, name string) {
	h.onState("jobs", vmPrefix+name, func() {
		if r := h.Runs[vmPrefix+name]; r != nil {
			r.Job = ""
		}
	})
}

// Emigrated reports whether the last run of a VM on this host has ended with the reason "migrated".
func (h Hypervisor) Emigrated(_ context.Context, name string) bool {
	h.w.Lock()
	defer h.w.Unlock()
	return h.HasEmigrated(vmPrefix + name)
}

// HasEmigrated is Hypervisor.Emigrated for a full service name.
func (h *Host) HasEmigrated(service string) bool { return h.emigrated[service] }

// Emigrate migrates a VM to a host outside the cluster, and returns the state that libvirt would then report.
func (h *Host) Emigrate(service string) cluster.VM {
	h.emigrated[service] = true
	return h.End(service, "migrated")
}

// diskJournal is a disk move that the next cmand of a host would continue.
type diskJournal struct {
	move   cluster.DiskMove
	run    *Run
	paused bool
}

// DiskMoves returns the moves that have not ended, by service.
func (h *Host) DiskMoves() map[string]cluster.DiskMove {
	moves := map[string]cluster.DiskMove{}
	for service, j := range h.moves {
		moves[service] = j.move
	}
	return moves
}

// CopyDisk makes the copy of a disk move.
func (h Hypervisor) CopyDisk(_ context.Context, name string, mv cluster.DiskMove, _ func(int)) error {
	service := vmPrefix + name
	return h.onState("copy", service, func() {
		if h.moves[service] == nil {
			h.moves[service] = &diskJournal{move: mv, run: h.Runs[service]}
		}
	})
}

// SwitchDisk pauses a guest, and gives it the new image.
func (h Hypervisor) SwitchDisk(_ context.Context, name string, mv cluster.DiskMove) error {
	service := vmPrefix + name
	return h.onState("pivot", service, func() {
		j, r := h.moves[service], h.Runs[service]
		if r == nil || j == nil || r != j.run || r.Health.Fault != "" {
			return
		}
		j.move.Phase, j.paused = cluster.DiskStoring, true
		r.Health.Fault, r.Health.Detail = cluster.FaultSuspended, "paused, user"
		h.w.Content[mv.To], h.Images[service] = h.w.Content[h.ImageOf(service)], mv.To
	})
}

// EndDiskMove resumes the guest of a disk move, which then writes at once.
func (h Hypervisor) EndDiskMove(_ context.Context, name string, mv cluster.DiskMove, recorded string) (end cluster.DiskMoveEnd, err error) {
	service := vmPrefix + name
	failure := h.onState("unpause", service, func() {
		j, r := h.moves[service], h.Runs[service]
		if j == nil {
			return
		}
		end.Stopped = r == nil || r != j.run
		if end.Moved = !end.Stopped && h.ImageOf(service) == mv.To; end.Moved && recorded != mv.To {
			err = cluster.ErrDiskUnrecorded
			return
		}
		if delete(h.moves, service); j.paused && !end.Stopped && r.Health.Fault == cluster.FaultSuspended {
			r.Health = cluster.Health{OK: true}
			h.WriteDisk(service)
		}
	})
	return end, cmp.Or(failure, err)
}

// WriteDisk simulates a guest's write to its disk.
func (h *Host) WriteDisk(service string) {
	h.w.Written[service]++
	h.w.lastImage[service] = h.ImageOf(service)
	h.w.Content[h.ImageOf(service)] = h.w.Written[service]
}

// UseLastImage gives a VM that virsh starts on this host, or migrates to it, the image of its latest write.
func (h *Host) UseLastImage(service string) { h.Images[service] = h.w.lastImage[service] }
