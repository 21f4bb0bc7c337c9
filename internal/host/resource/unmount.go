package resource

import (
	"context"
	"fmt"
	"os"
	"slices"
	"syscall"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

const (
	unmountPause = 500 * time.Millisecond // longest delay between two attempts
	termTime     = 5 * time.Second        // for which the users of a volume get SIGTERM
	killRounds   = 10                     // attempts after that time
)

// unmounting is the state of one stop of a volume.
type unmounting struct {
	*task
	volume
	forced    bool
	output    string // of the latest umount
	signalled map[int]syscall.Signal
	// hostPoints are the other places at which the host had mounted the volume.
	hostPoints []string
}

// detach unmounts a volume, and waits until the kernel has released it. With force_unmount, in a shutdown of
// the host and before a reset, it ends the users of the volume. force_unmount also unmounts the file systems below it.
func (t *task) detach(v volume) error {
	u := &unmounting{task: t, volume: v, forced: t.on("force_unmount"), signalled: map[int]syscall.Signal{}}
	killAt := time.Now().Add(termTime)
	if t.call.Hard {
		killAt = time.Now().Add(min(termTime, t.call.Limit/3))
	}
	for attempt, kills := 0, 0; ; attempt++ {
		mounted, err := u.unmount(attempt)
		if err != nil {
			return err
		}
		held := ""
		if !mounted {
			if held = t.unreleased(v); held == "" {
				t.keep(nil)
				return nil
			}
		}
		signal := syscall.SIGTERM
		if time.Now().After(killAt) {
			signal, kills = syscall.SIGKILL, kills+1
		}
		if attempt == 0 && !u.forced && !t.call.First {
			u.forced = cluster.OrdersOf(t.ctx).EndsUsers || t.hostShutsDown()
		}
		if newPhase := attempt == 0 || kills == 1; newPhase && u.forced && t.on("nfsrestart") {
			_, _ = t.run("systemctl", "try-restart", "nfs-server.service") // it keeps files open after their export is removed
		}
		if kills > killRounds || u.free(held, signal) != nil {
			return u.failure(held)
		}
	}
}

// unmount makes one attempt, and reports whether the volume is still in the mount table. The table is read first,
// because an administrator may have mounted something else there, and afterwards, because umount's status can mislead.
func (u *unmounting) unmount(attempt int) (mounted bool, err error) {
	own, other, err := u.inspectMount(u.volume)
	switch {
	case err != nil || !own:
		return false, err
	case other:
		return true, u.fail(1, "%s is still mounted below another mount; unmount the upper one first", u.point)
	}
	u.held = true
	if u.output, err = u.run("umount", u.arguments(attempt)...); err != nil && u.unlock() {
		u.output, _ = u.run("umount", u.arguments(attempt)...)
	}
	mounted, _, err = u.inspectMount(u.volume)
	return mounted, err
}

// failure names what uses the volume. `held` is the device number of an unmounted volume, or "".
func (u *unmounting) failure(held string) error {
	if held != "" {
		return &AgentError{Call: u.call, Code: 1, Active: true,
			Cause: fmt.Sprintf("%s is unmounted, but the kernel has not released %s. It is used by %s", u.point, u.volume.device, holdersOf(held))}
	}
	if by := u.usedBy(u.point); by != "" {
		u.output += " It is used by " + by
	}
	return u.fail(1, "%s is still mounted: %s", u.point, u.output)
}

// unlock makes the NFS server drop all client locks on a busy volume, and reports whether it succeeded. The
// locks keep files open after the exports have been removed. The locks are not dropped earlier, because other
// clients may still need their locks. An initial stop drops no locks, because the cluster did not mount the
// volume.
func (u *unmounting) unlock() bool {
	if u.call.First {
		return false
	}
	if number, _ := u.notedDevice(); u.call.Type == "fs" && number != "" {
		_, _ = wait.Call(u.ctx, func(context.Context) (bool, error) { expireNFSClients(number); return true, nil }) // it can hang on the disk
	}
	_, err := u.run("sh", "-c", `echo "$1" >/proc/fs/nfsd/unlock_filesystem`, "sh", u.point)
	return err == nil
}

// arguments returns those of umount(8) for an attempt, counted from 0.
func (u *unmounting) arguments(attempt int) []string {
	args := []string{"--", u.point}
	switch server := u.call.Type == "netfs"; {
	case !u.on("force_unmount"):
	case server && attempt == 0: // the server may be dead, so access as little as possible
		args = append([]string{"--force"}, args...)
	case server:
		args = append([]string{"--force", "--recursive"}, args...)
	default:
		args = append([]string{"--recursive"}, args...)
	}
	return args
}

// free prepares the next attempt. It returns as soon as the signalled processes have exited, because their
// supervisor may restart them.
func (u *unmounting) free(held string, signal syscall.Signal) error {
	var pids []int
	switch {
	case !u.forced:
	case held != "":
		pids = u.dislodge(held, signal == syscall.SIGKILL)
	default:
		mounts, _ := u.below(u.point) // the next attempt shows whether this has worked
		pids = users(mounts)
		if len(mounts) > 1 { // a guest on a nested mount does not use the service's files
			own := users(mounts[:1])
			pids = slices.DeleteFunc(pids, func(pid int) bool { return !slices.Contains(own, pid) && isGuest(pid) })
		}
	}
	if !u.on("force_unmount") { // a guest may still be migrating
		pids = slices.DeleteFunc(pids, isGuest)
	}
	for _, pid := range pids {
		if u.signalled[pid] != signal {
			u.signalled[pid] = signal
			_ = syscall.Kill(pid, signal) // the process may have exited
		}
	}
	alive := func(pid int) bool { _, err := os.Readlink(fmt.Sprintf("/proc/%d/cwd", pid)); return err == nil }
	for end := time.Now().Add(unmountPause); time.Now().Before(end) && (len(pids) == 0 || slices.ContainsFunc(pids, alive)); {
		if err := wait.Sleep(u.ctx, 5*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}
