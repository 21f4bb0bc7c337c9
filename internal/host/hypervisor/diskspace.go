package hypervisor

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"fangnetz/internal/host/overwrite"
	"fangnetz/internal/host/storage"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
)

// measureTime limits qemu-img measure, which reads the metadata of the whole backing chain.
const measureTime = 20 * time.Second

// requiredSpace returns the bytes that a sparse copy of a disk takes. Without qemu-img, it returns libvirt's
// allocation of the top image, and only the check during the copy covers the rest.
func requiredSpace(ctx context.Context, source sourceDisk) uint64 {
	disk := source.disk()
	if disk.Type != "file" && disk.Type != "block" {
		return cmp.Or(source.allocation, source.size)
	}
	ctx, cancel := withLimit(ctx, measureTime)
	defer cancel()
	// The measure of a raw target would count its holes.
	text, err := storage.LocalShell(ctx, fmt.Sprintf("qemu-img measure --force-share --output json -O qcow2 -f %s %s",
		cluster.ShellWord(cmp.Or(disk.Driver.Type, "raw")), cluster.ShellWord(disk.Path())))
	var measured struct{ Required uint64 }
	if err != nil || json.Unmarshal([]byte(text), &measured) != nil {
		return source.allocation
	}
	return measured.Required
}

func (s sourceDisk) disk() domxml.Disk { return s.live.Disks[s.index] }

// checkSpace returns an error if a copy would fill its file system. Storage that is slow to answer is no reason.
func (h *Host) checkSpace(ctx context.Context, file string, required uint64) error {
	lack, _ := onStorage(ctx, h, "space for "+file, func() (error, error) { return overwrite.CheckSpace(file, required), nil })
	return lack
}
