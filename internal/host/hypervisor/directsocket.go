package hypervisor

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"fangnetz/internal/sys/wait"
)

// During the switchover, QEMU writes to the migration socket while it holds its global lock. If the network is
// lost silently, the guest stays paused and QEMU accepts no abort until TCP gives up, after about 15 minutes.
// Neither QEMU nor libvirt sets a timeout, so cmand sets one on QEMU's socket.
const (
	silenceLimit  = 25 * time.Second // as long as the SSH connection takes to notice a loss
	keepaliveTime = 5 * time.Second
)

// limitSilence gives the direct connection that the VM's QEMU is about to get a timeout. It returns at once.
func (h *Host) limitSilence(t *tunnel, here *conn, name string) {
	if !t.direct.address.IsValid() || here.pidDir == "" {
		return
	}
	text, _ := os.ReadFile(filepath.Join(here.pidDir, name+".pid")) // without a PID, the search fails below
	pid, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	older, _ := socketsOf(pid) // GlusterFS uses the same ports
	t.begin(func() {
		if err := awaitConnection(t.ctx, pid, older, t.direct, h.limits.job); err != nil {
			h.note(name, "cannot set a timeout on the direct migration connection, so a network failure could leave the guest paused: "+err.Error())
		}
	})
}

// awaitConnection waits for a process to connect to `to` with a socket that is not among `older`, and sets its timeout.
func awaitConnection(ctx context.Context, pid int, older map[string]int, to endpoint, interval time.Duration) error {
	process, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return fmt.Errorf("cannot open process %d: %w", pid, err)
	}
	defer unix.Close(process)
	for wait.Sleep(ctx, interval) == nil {
		sockets, _ := socketsOf(pid) // QEMU exits after the migration
		for name, number := range sockets {
			if _, old := older[name]; old {
				continue
			}
			fd, err := unix.PidfdGetfd(process, number, 0)
			if err == unix.EBADF || err == unix.ESRCH {
				continue // closed meanwhile
			} else if err != nil {
				return fmt.Errorf("cannot access the sockets of process %d: %w", pid, err)
			}
			found := to.contains(peerOf(fd))
			if found {
				err = setSilenceLimit(fd)
			}
			if unix.Close(fd); found {
				return err
			}
		}
	}
	return nil
}

// socketsOf returns the file descriptors of a process's sockets, keyed by the kernel's name for each socket.
func socketsOf(pid int) (map[string]int, error) {
	dir := fmt.Sprintf("/proc/%d/fd", pid)
	entries, err := os.ReadDir(dir)
	sockets := map[string]int{}
	for _, e := range entries {
		if name, _ := os.Readlink(filepath.Join(dir, e.Name())); strings.HasPrefix(name, "socket:") {
			sockets[name], _ = strconv.Atoi(e.Name())
		}
	}
	return sockets, err
}

// peerOf returns the remote address of an IP socket, or the zero value.
func peerOf(fd int) netip.AddrPort {
	switch peer, _ := unix.Getpeername(fd); peer := peer.(type) {
	case *unix.SockaddrInet4:
		return netip.AddrPortFrom(netip.AddrFrom4(peer.Addr), uint16(peer.Port))
	case *unix.SockaddrInet6:
		return netip.AddrPortFrom(netip.AddrFrom16(peer.Addr).Unmap(), uint16(peer.Port))
	}
	return netip.AddrPort{}
}

// setSilenceLimit makes a connection fail after silenceLimit. The keepalive covers a QEMU that only waits for the
// target's confirmation.
func setSilenceLimit(fd int) error {
	for _, o := range []struct{ level, option, value int }{
		{unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, int(keepaliveTime.Seconds())},
		{unix.IPPROTO_TCP, unix.TCP_KEEPINTVL, int(keepaliveTime.Seconds())},
		{unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1},
		{unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(silenceLimit.Milliseconds())},
	} {
		if err := unix.SetsockoptInt(fd, o.level, o.option, o.value); err != nil {
			return err
		}
	}
	return nil
}
