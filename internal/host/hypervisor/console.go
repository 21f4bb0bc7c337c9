package hypervisor

import (
	"context"
	"net"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
)

// OpenDisplay connects to the VNC display of a running or paused domain. libvirt only passes a socket to QEMU, so
// the connection needs no listener and outlives libvirtd.
func (h *Host) OpenDisplay(ctx context.Context, name string) (cluster.Display, error) {
	m, c, err := h.findVM(ctx, name)
	if err != nil {
		return cluster.Display{}, err
	}
	if !m.Running || m.InTransition() {
		return cluster.Display{}, cluster.ErrDisplayBusy
	}
	return query(ctx, c, name+"/console", func(ctx context.Context, l *link) (cluster.Display, error) {
		display, err := withDomain(name, openDisplay)(ctx, l)
		if err == nil && ctx.Err() != nil { // the caller has given up
			display.Close()
			return cluster.Display{}, context.Cause(ctx)
		}
		return display, err
	})
}

func openDisplay(d *libvirt.Domain) (none cluster.Display, err error) {
	if !acceptsViewer(d) {
		return none, cluster.ErrDisplayBusy
	}
	definition, err := d.GetXMLDesc(0)
	if err != nil {
		return none, err
	}
	vnc, ok := domxml.VNCOf(definition)
	if !ok {
		return none, cluster.ErrNoDisplay
	}
	socket, err := d.OpenGraphicsFD(uint(vnc.Index), libvirt.DOMAIN_OPEN_GRAPHICS_SKIPAUTH)
	if err != nil {
		return none, err
	}
	defer socket.Close()
	c, err := net.FileConn(socket)
	return cluster.Display{ReadWriteCloser: c, Keymap: vnc.Keymap}, err
}

// acceptsViewer reports whether libvirt would add a viewer without a long wait for the domain's job lock, which would
// occupy one of the workers that status checks need. Of the background jobs, only a backup admits the call.
func acceptsViewer(d *libvirt.Domain) bool {
	info, err := d.GetControlInfo(0)
	switch {
	case err != nil:
		return true // the next call reports the cause
	case info.State == libvirt.DOMAIN_CONTROL_JOB:
		job, err := d.GetJobStats(0)
		return err == nil && job.Operation == libvirt.DOMAIN_JOB_OPERATION_BACKUP
	}
	return info.State == libvirt.DOMAIN_CONTROL_OK
}
