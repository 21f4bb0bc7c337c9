package hypervisor

import (
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/model/vmrecord"
)

// startXML returns the XML from which to create a domain, adjusted to the disks and other state that the
// cluster has recorded for the VM. It returns "" if the persistent definition can be started as it is.
func (h *Host) startXML(ctx context.Context, l *link, name string, from source) (string, error) {
	if from.xml == "" {
		return "", nil
	}
	domain, err := domxml.Open(from.xml)
	if err != nil {
		return "", err
	}
	unedited := domain.String()
	changed, err := from.record.Apply(domain, l.canonicalImage)
	if err != nil {
		return "", fmt.Errorf("%w; correct the disk in %s, or, if the newer image was merged or is to be discarded, run '%s'",
			err, from.origin(name), vmrecord.ForgetCommand("vm:"+name))
	}
	for _, difference := range changed {
		h.noteOnce(name, difference+"; starting the VM on the disks that it last ran on")
	}
	domain.UseDevices(from.devices)
	from.record.DropSlices(domain)
	domain.Eject(from.record.Ejected)
	domain.NoteLeftOut(from.record.LeftOut)
	boundToUUID := from.transient && (domain.KeepTPM() || !from.record.Empty())
	if boundToUUID && from.uuid == "" && from.record.UUID != "" {
		domain.SetUUID(from.record.UUID)
	}
	switch text := forNewQEMU(ctx, domain.String(), from.direct); {
	case text != unedited:
		return text, nil
	case from.transient:
		return from.xml, nil
	}
	return "", nil
}

// forNewQEMU returns the XML of a guest with the default error policy, and with the displays that the context asks for.
func forNewQEMU(ctx context.Context, text string, direct map[string]bool) string {
	if fallback := cluster.OrdersOf(ctx).Display; fallback != cluster.DefinedDisplay {
		if domain, err := domxml.Open(text); err == nil { // libvirt reports the error
			domain.FreeDisplays(fallback == cluster.LocalDisplay)
			text = domain.String()
		}
	}
	return domxml.PauseOnErrors(text, direct)
}

// displayFailure matches the errors of libvirt and QEMU about the port or the address of a display.
var displayFailure = regexp.MustCompile(`Failed to reserve port|failed to initialize spice server|` +
	`-vnc .*(Address already in use|Failed to find an available port|Cannot assign requested address|address resolution failed)`)

// origin returns where an administrator edits the definition, for use in error messages.
func (s source) origin(name string) string {
	if s.transient {
		return s.file
	}
	return "the definition ('virsh edit " + name + "')"
}

// canonicalImage resolves a pool volume or symbolic link to its real path. It is a vmrecord.Resolver.
func (l *link) canonicalImage(image string) string {
	if rest, ok := strings.CutPrefix(image, domxml.VolumePrefix); ok {
		pool, volume, _ := strings.Cut(rest, "/")
		if path, err := volumePath(l, pool, volume, false); err == nil {
			image = path
		}
	}
	if real, err := filepath.EvalSymlinks(image); err == nil {
		return real
	}
	return image
}
