package hypervisor

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"fangnetz/internal/host/qemuproc"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/sys/wait"
)

// A libvirtd that cannot read a guest's status file, as after a downgrade, forgets the guest and leaves its QEMU
// running. This file stops such a guest through the monitor that libvirtd no longer uses.

// forgottenGuest includes a replaced image, because the usual way out would then lose data.
func forgottenGuest(pid int, disks cluster.Discrepancy) cluster.Discrepancy {
	text := fmt.Sprintf("the guest still runs as process %d, but libvirtd has forgotten it", pid)
	if disks.Kind.Replaced() {
		return cluster.Discrepancy{Kind: cluster.ForgottenAndReplaced, Detail: text + "; " + disks.Detail}
	}
	return cluster.Discrepancy{Kind: cluster.GuestForgotten, Detail: text + ", so it cannot migrate"}
}

var errForgotten = errors.New("the guest still runs, but libvirtd has forgotten it")

// forgottenDomain returns the live definition from the status file that libvirtd has rejected.
func forgottenDomain(c *conn, name string) (domxml.Domain, error) {
	text, err := os.ReadFile(filepath.Join(c.pidDir, name+".xml"))
	if err != nil {
		return domxml.Domain{}, err
	}
	return domxml.ParseStatus(string(text))
}

// suspendedWhenForgotten reports whether a user had paused the guest. No other pause may be ended, because the guest
// may have been handed over, or be on an unrecorded image.
func (h *Host) suspendedWhenForgotten(c *conn, name string) bool {
	if move, _ := h.readDiskJournal(name); move.Paused {
		return false
	}
	text, _ := os.ReadFile(filepath.Join(c.pidDir, name+".xml"))
	return bytes.Contains(text, []byte("<domstatus state='paused' reason='user'")) && !bytes.Contains(text, []byte("async='migration"))
}

// shutDownForgotten is Host.shutdown for a forgotten guest. The error matches cluster.ErrUnstarted if the guest could not
// be asked.
func (h *Host) shutDownForgotten(ctx context.Context, c *conn, name string, limit time.Duration) error {
	pid := h.run(c, name).QEMU
	socket := qemuproc.MonitorSocket(pid)
	if _, err := askMonitor(socket, "query-status", h.limits.ask); err != nil && pid != 0 {
		return controlRefusal(fmt.Sprintf("libvirtd has forgotten the guest, and its QEMU does not answer (%v); shut the guest down from inside, and then run 'kill %d'", err, pid))
	}
	ctx, cancel := withLimit(ctx, limit)
	defer cancel()
	for pressed := (time.Time{}); h.run(c, name).QEMU != 0; {
		// Errors are ignored, because the next round repeats the command.
		switch status, _ := askMonitor(socket, "query-status", h.limits.monitor); {
		case status == "shutdown": // libvirt has told QEMU to outlast its guest
			askMonitor(socket, "quit", h.limits.monitor)
		case status == "paused" && h.suspendedWhenForgotten(c, name):
			askMonitor(socket, "cont", h.limits.monitor)
		case time.Since(pressed) > h.limits.button:
			askMonitor(socket, "system_powerdown", h.limits.monitor)
			pressed = time.Now()
		}
		if wait.Sleep(ctx, h.limits.again) != nil {
			return fmt.Errorf("the guest did not shut down: %w", context.Cause(ctx))
		}
	}
	return nil
}

// killForgotten lets QEMU write its caches before it kills it, as libvirt does.
func (h *Host) killForgotten(ctx context.Context, c *conn, name string) {
	signal, deadline := syscall.SIGTERM, time.Now().Add(h.limits.ask)
	for pid := h.run(c, name).QEMU; pid != 0 && ctx.Err() == nil; pid = h.run(c, name).QEMU {
		if time.Now().After(deadline) {
			signal = syscall.SIGKILL
		}
		_ = syscall.Kill(pid, signal) // it may have just exited
		wait.Sleep(ctx, h.limits.again)
	}
}

// askMonitor runs a QMP command without arguments, and returns the status in its reply. It keeps no connection, because
// that would lock out a repaired libvirtd.
func askMonitor(socket, command string, limit time.Duration) (status string, _ error) {
	c, err := net.DialTimeout("unix", socket, limit)
	if err != nil {
		return "", err
	}
	defer c.Close()
	err = c.SetDeadline(time.Now().Add(limit))
	if err == nil {
		_, err = fmt.Fprintf(c, `{"execute":"qmp_capabilities"}{"execute":%q,"id":"cmand"}`, command)
	}
	for in := json.NewDecoder(c); err == nil; {
		var reply struct {
			ID     string
			Return struct{ Status string }
			Error  *struct{ Desc string }
		}
		err = in.Decode(&reply)
		switch {
		case reply.Error != nil:
			return "", errors.New(reply.Error.Desc)
		case reply.ID == "cmand":
			return reply.Return.Status, nil
		}
	}
	return "", err
}
