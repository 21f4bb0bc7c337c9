package hypervisor

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

func managedSaveFile(name string) string { return filepath.Join(qemuDir, "save", name+".save") }

// lastSave returns vmrecord.Local.Saved.
func lastSave(m cluster.VM) int64 {
	if m.Running {
		return 0
	}
	info, err := os.Stat(managedSaveFile(m.Name))
	if err != nil {
		return 0
	}
	return info.ModTime().UnixMilli()
}

// SavedMemory reports whether libvirt has a managed save image of a stopped VM, and whether that matches the disks.
func (h *Host) SavedMemory(ctx context.Context, svc conf.Service) cluster.SavedMemory {
	c, err := h.daemonFor(svc)
	if err != nil {
		return "" // the start reports that
	}
	file := managedSaveFile(svc.Name)
	image, err := onStorage(ctx, h, file, func() (os.FileInfo, error) { return os.Stat(file) })
	if err != nil {
		return ""
	}
	texts, err := query(ctx, c, svc.Name, withDomain(svc.Name, func(d *libvirt.Domain) ([2]string, error) {
		saved, savedErr := d.ManagedSaveGetXMLDesc(0)
		defined, err := d.GetXMLDesc(libvirt.DOMAIN_XML_INACTIVE)
		return [2]string{saved, defined}, errors.Join(savedErr, err)
	}))
	if err != nil {
		return cluster.MemoryUnproven
	}
	memory, err := onStorage(ctx, h, file+" disks", func() (cluster.SavedMemory, error) {
		return judgeSavedMemory(texts[0], texts[1], image.ModTime()), nil
	})
	if err != nil {
		return cluster.MemoryUnproven
	}
	return memory
}

// judgeSavedMemory compares the time of a save with that of each disk. It takes the XML of the image and of the domain.
func judgeSavedMemory(saved, defined string, at time.Time) cluster.SavedMemory {
	disks, savedErr := writable(saved)
	present, err := writable(defined)
	if savedErr != nil || err != nil || !slices.Equal(disks, present) {
		return cluster.MemoryUnproven
	}
	verdict := cluster.MemoryCurrent
	for _, disk := range disks {
		_, written, versionErr := fileVersion(disk)
		info, err := os.Stat(disk)
		if versionErr != nil || err != nil || !info.Mode().IsRegular() {
			verdict = cluster.MemoryUnproven
			continue
		}
		// A restore can keep the modification time, but not this one. libvirt changes it just after the save.
		touched := time.Unix(info.Sys().(*syscall.Stat_t).Ctim.Unix())
		switch {
		case written.After(at.Add(clockSkew)):
			return cluster.MemoryOutdated
		case written.After(at.Add(time.Second)), touched.After(at.Add(clockSkew)):
			verdict = cluster.MemoryUnproven
		}
	}
	return verdict
}

// resumeSaved starts a persistent domain from its managed save image. libvirt keeps the image if that fails.
func resumeSaved(ctx context.Context, l *link, name string, from source) error {
	if from.transient {
		from.xml = ""
	}
	d, err := define(l, name, from)
	if err != nil {
		return err
	}
	defer d.Free()
	if err := ctx.Err(); err != nil {
		return err
	}
	return d.CreateWithFlags(0)
}
