package hypervisor

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"reflect"
	"slices"
	"sync"
	"time"

	"fangnetz/internal/host/qemuproc"
	"fangnetz/internal/host/readiness"
	"fangnetz/internal/host/startguard"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/model/vmrecord"
	"fangnetz/internal/sys/wait"
)

const (
	// chainTime is how long a record waits for followChains. Storage that hangs must not delay it.
	chainTime = time.Second
	// thoroughTime replaces chainTime with cluster.Orders.Thorough.
	thoroughTime = 5 * time.Second
	// searchTime is readiness.ChainCheck.Search.
	searchTime = 3 * time.Second
	// lookInterval is the time between two rounds of watchImages.
	lookInterval = 2 * time.Second
)

func (h *Host) chainCheck(domain *domxml.Domain, recorded vmrecord.Chains, access func(func()) error) readiness.ChainCheck {
	managed := sync.OnceValue(startguard.Guard{StateDir: h.stateDir}.Managed)
	return readiness.ChainCheck{Domain: domain, Recorded: recorded, Managed: managed, Access: access, Search: searchTime}
}

// followChains sets the Chains of a VM that runs here. A look that takes too long continues, and serves the next call.
func (h *Host) followChains(ctx context.Context, c *conn, live *domxml.Domain, local *vmrecord.Local, base vmrecord.Record) {
	limit := chainTime
	if cluster.OrdersOf(ctx).Thorough {
		limit = thoroughTime
	}
	ctx, cancel := withLimit(ctx, limit)
	defer cancel()
	guest := guestImages{at: c, qemu: h.run(c, live.Name).QEMU, live: live, disks: slices.Clone(local.Disks), used: base.UsedImages()}
	recorded := &look{guestImages: guestImages{disks: base.Disks}, chains: base.Chains}
	latest := func() *look {
		if l, ok := h.looks.Load(live.Name); ok && l.(*look).qemu == guest.qemu {
			return l.(*look)
		}
		return recorded
	}
	_, err := onStorage(ctx, h, "chains of "+live.Name, func() (none struct{}, _ error) {
		if last := latest(); !last.describes(guest.disks) || last.outdated(readiness.StatFile) {
			h.lookAt(guest, last)
		}
		return none, nil
	})
	last := latest()
	local.Chains, local.Unexamined = last.chains.KeepingNotes(base.Chains, local.Unplugged()), err != nil
	if local.Unexamined { // an old fingerprint would refuse the guest's own commit
		files := qemuproc.OpenFiles(guest.qemu)
		local.Chains.Backing = maps.Clone(last.chains.Backing)
		maps.DeleteFunc(local.Chains.Backing, func(path, fingerprint string) bool {
			return fingerprint != base.Chains.Backing[path] || vmrecord.Merged(path, base.Disks, guest.disks) || inCommit(path, guest.disks, files.Writes)
		})
	}
}

// followUnseenCommits corrects the record of a stopped VM whose definition shows a commit that no cmand has recorded, as on a
// host that was cut off. A shorter chain explains the changes beside the gap. A definition that names a backing file as the
// disk counts only if that file has changed, because it may just be outdated.
func followUnseenCommits(defined *domxml.Domain, r *vmrecord.Record) {
	r.Chains.Backing = maps.Clone(r.Chains.Backing)
	r.Disks = slices.DeleteFunc(r.Disks, func(d vmrecord.Disk) bool {
		i := defined.DiskIndex(d.Target)
		if i < 0 {
			return false
		}
		now := vmrecord.Disk{Source: defined.Disks[i].Image()}
		for _, b := range defined.Disks[i].Chain()[1:] {
			now.Backing = append(now.Backing, b.Image())
		}
		if n := len(now.Backing); now.Source == d.Source && 0 < n && n < len(d.Backing) && now.Backing[n-1] == d.Backing[len(d.Backing)-1] {
			maps.DeleteFunc(r.Chains.Backing, func(path, _ string) bool { return vmrecord.Merged(path, []vmrecord.Disk{d}, []vmrecord.Disk{now}) })
		}
		recorded := r.Chains.Backing[now.Source]
		return slices.Contains(d.Backing, now.Source) && recorded != "" && recorded != cmp.Or(readiness.Fingerprint(now.Source), recorded)
	})
}

// watchImages reports each running VM whose Chains have changed. libvirt does not know what other programs do beside a disk.
func (h *Host) watchImages(ctx context.Context, emit func(cluster.VMEvent)) {
	for wait.Sleep(ctx, wait.Aligned(lookInterval)) == nil {
		var states sync.Map // the VMs share their directories and templates
		stat := func(path string) readiness.FileState {
			state, known := states.Load(path)
			if !known {
				state, _ = states.LoadOrStore(path, readiness.StatFile(path))
			}
			return state.(readiness.FileState)
		}
		for name := range h.looks.Range {
			vm := cluster.VM{Name: name.(string)}
			// The look continues after a timeout.
			_, _ = onStorage(ctx, h, "chains of "+vm.Name, func() (none struct{}, _ error) {
				if h.lookAgain(vm.Name, stat) {
					emit(cluster.VMEvent{VM: vm, FilesOnly: true})
				}
				return none, nil
			})
		}
	}
}

// lookAgain repeats an outdated look, and reports whether its result has changed.
func (h *Host) lookAgain(name string, stat func(path string) readiness.FileState) bool {
	stored, known := h.looks.Load(name)
	if !known {
		return false
	}
	last := stored.(*look)
	if _, err := os.Stat(fmt.Sprint("/proc/", last.qemu)); err != nil || !h.manages(name) {
		h.looks.Delete(name)
		return false
	}
	return last.outdated(stat) && !reflect.DeepEqual(h.lookAt(last.guestImages, last).chains, last.chains)
}

// CheckChains returns an error if the image files of a domain that is about to start do not fit together.
func (h *Host) CheckChains(ctx context.Context, domain domxml.Domain, recorded vmrecord.Chains) error {
	check := h.chainCheck(&domain, recorded, func(access func()) error {
		_, err := onStorage(ctx, h, "images of "+domain.Name, func() (none struct{}, _ error) { access(); return none, nil })
		return err
	})
	for _, d := range domain.Disks {
		switch err := check.Disk(d); {
		case vmrecord.IsChainRefusal(err):
			return fmt.Errorf("%w; %s", err, vmrecord.Remedy("vm:"+domain.Name, err))
		case err != nil:
			return err
		}
	}
	return nil
}
