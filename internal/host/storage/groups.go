package storage

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/host/lvm"
)

// Groups returns the names of the volume groups that DLM protects.
func (h Host) Groups(ctx context.Context) ([]string, error) {
	return lvm.Command(h.System.Run).Groups(ctx)
}

// Volumes returns the logical volumes of the volume groups that DLM protects.
func (h Host) Volumes(ctx context.Context) ([]lvm.State, error) {
	return lvm.Command(h.System.Run).States(ctx)
}

// LVMLockdPID returns the process ID of lvmlockd, or 0 if it is not running.
func (h Host) LVMLockdPID() int { return h.System.PID(lvmlockd) }

// groupOf returns the volume group that a lockspace belongs to.
func groupOf(lockspace string) (group string, ok bool) {
	group, ok = strings.CutPrefix(lockspace, "lvm_")
	return group, ok && group != "global"
}

// HasLVMLockspaces reports whether LVM currently has DLM lockspaces on this node.
func (h Host) HasLVMLockspaces() bool {
	return slices.ContainsFunc(h.Lockspaces(), func(name string) bool { return strings.HasPrefix(name, "lvm_") })
}

func (h Host) startLVMLockd(ctx context.Context) error {
	if h.LVMLockdPID() != 0 {
		if h.HasLVMLockspaces() || slices.Contains(h.lvmlockdArguments(), "--adopt") {
			return nil
		}
		// The distribution's unit started lvmlockd without --adopt. Restart it with that option, which
		// preserves locks across a crash.
		if err := h.System.Stop(ctx, lvmlockd); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(h.path("/run/lvm"), 0o700); err != nil {
		return err
	}
	return h.System.Start(ctx, []string{lvmlockd, "--foreground", "--gl-type", "dlm", "--adopt", "1"}, func() bool {
		_, err := h.System.Run(ctx, "lvmlockctl", "--info")
		return err == nil
	})
}

func (h Host) lvmlockdArguments() []string {
	return strings.Split(h.read(fmt.Sprintf("/proc/%d/cmdline", h.LVMLockdPID())), "\x00")
}

// startGroups joins the lockspaces of all visible volume groups. It activates no volume, because a shared
// lock on this node would prevent another node from starting a VM on that volume.
func (s *Supervisor) startGroups(ctx context.Context) error {
	if s.Host.LVMLockdPID() == 0 {
		s.progress.LocksStarted = false
	}
	if err := s.Host.startLVMLockd(ctx); err != nil {
		return err
	}
	// If one group fails, vgchange starts the others anyway. Activating a volume starts that volume's group
	// if necessary, so a group that fails or appears later delays only the services that use it.
	if _, err := s.Host.System.Run(ctx, "vgchange", "--lock-start"); err != nil && strings.Contains(err.Error(), " start failed: ") {
		s.Log.Warn("cannot start a shared volume group; run cmand doctor", "err", err)
	} else if err != nil {
		return err
	}
	s.progress.LocksStarted = true
	s.OnChange(CLVMD, true)
	return nil
}

// joinRetryInterval is the delay between attempts to start a volume group that another node uses.
const joinRetryInterval = 15 * time.Second

// joinNewGroups runs vgchange --lock-start for the volume groups whose lockspaces other nodes have joined. It
// does not restart a group that an administrator has stopped on this node, because vgremove works only after
// all other nodes have stopped the group.
func (s *Supervisor) joinNewGroups(ctx context.Context, demand Demand) {
	if !s.progress.LocksStarted || demand.Wait != "" {
		return
	}
	maps.DeleteFunc(s.joined, func(name string, _ bool) bool { return !slices.Contains(demand.Lockspaces, name) })
	for _, name := range s.report.Lockspaces {
		s.joined[name] = true
	}
	var missing []string
	for _, name := range demand.Lockspaces {
		if group, ok := groupOf(name); ok && !s.joined[name] && !slices.Contains(missing, group) {
			missing = append(missing, group)
		}
	}
	if len(missing) == 0 {
		s.joinAfter = time.Time{}
	}
	if len(missing) == 0 || time.Now().Before(s.joinAfter) {
		return
	}
	_, err := s.Host.System.Run(ctx, append([]string{"vgchange", "--lock-start", "--"}, missing...)...)
	if err != nil && s.joinAfter.IsZero() {
		s.Log.Warn("cannot start a shared volume group that another node uses; retrying", "err", err)
	}
	s.joinAfter = time.Now().Add(joinRetryInterval)
}

// stopGroups deactivates the volumes and stops lvmlockd. It changes nothing if a volume is open.
func (s *Supervisor) stopGroups(ctx context.Context) error {
	h := s.Host
	if h.HasLVMLockspaces() {
		if err := h.releaseGroups(ctx); err != nil {
			return err
		}
	} else if !s.progress.LocksStarted && h.LVMLocking() != LockingDLM {
		return nil // Leave lvmlockd running, because it may be managing sanlock volume groups.
	}
	s.progress.LocksStarted = false
	if err := h.System.Stop(ctx, lvmlockd); err != nil {
		return err
	}
	s.OnChange(CLVMD, false)
	return nil
}

func (h Host) releaseGroups(ctx context.Context) error {
	volumes, err := h.Volumes(ctx)
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(volumes, func(v lvm.State) bool { return v.Open }); i >= 0 {
		return fmt.Errorf("logical volume %s/%s is in use; stop the VM or unmount the file system on it", volumes[i].Group, volumes[i].Name)
	}
	if err := h.startLVMLockd(ctx); err != nil { // only lvmlockd can release the locks
		return err
	}
	var groups []string
	for _, v := range volumes {
		if v.Active && !slices.Contains(groups, v.Group) {
			groups = append(groups, v.Group)
		}
	}
	if len(groups) > 0 {
		if _, err := h.System.Run(ctx, append([]string{"vgchange", "-an"}, groups...)...); err != nil {
			return err
		}
	}
	_, err = h.System.Run(ctx, "lvmlockctl", "--stop-lockspaces", "--wait", "1")
	return err
}
