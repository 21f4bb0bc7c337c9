package lvm

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"fangnetz/internal/sys/blockdev"
)

// IsVolume reports whether an identity is that of a logical volume.
func IsVolume(id blockdev.ID) bool {
	return strings.HasPrefix(string(id), string(blockdev.VolumeID(""))) && !strings.Contains(string(id), " ")
}

// Sizes returns the sizes in LVM's metadata, in bytes. It takes no lock, and includes inactive volumes and the groups that
// HA-LVM has given to another node.
func (sh Shell) Sizes(ctx context.Context) (map[blockdev.ID]int64, error) {
	out, err := sh(ctx, environment+"lvs --readonly --shared --foreign --reportformat basic --noheadings --separator : --units b --nosuffix -o lv_size,vg_uuid,lv_uuid || [ $? = 5 ]")
	if err != nil {
		return nil, fmt.Errorf("cannot list the logical volumes: %s", oneLine(err))
	}
	sizes, separators := map[blockdev.ID]int64{}, strings.NewReplacer("-", "", ":", "")
	for line := range strings.Lines(out) {
		number, uuids, _ := strings.Cut(strings.TrimSpace(line), ":")
		if size, err := strconv.ParseInt(number, 10, 64); err == nil {
			sizes[blockdev.VolumeID(separators.Replace(uuids))] = size
		}
	}
	return sizes, nil
}
