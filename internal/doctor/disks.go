package doctor

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"fangnetz/internal/storage"
)

// disks notes which block devices the VMs write to, so that the nodes can compare them.
func disks(ctx context.Context, h *host, say *notes) error {
	survey := storage.Survey{Root: strings.TrimSuffix(h.Root, "/"), Limit: 5 * time.Second}
	for _, m := range h.vms() {
		for _, d := range m.domain.Disks {
			if d.Path() == "" || !d.Writable() || survey.Find(ctx, d.Path()) != nil {
				continue // the readiness check reports a disk that is missing or hangs
			}
			if id := h.identify(d.Path()); id != "" {
				say.fact("disk", d.Path(), id)
			}
		}
	}
	return nil
}

// identify returns the blockID of the device at a path. It is empty for other files.
func (h *host) identify(path string) string {
	var st unix.Stat_t
	if unix.Stat(h.path(path), &st) != nil || st.Mode&unix.S_IFMT != unix.S_IFBLK {
		return ""
	}
	return h.blockID(unix.Major(st.Rdev), unix.Minor(st.Rdev))
}

// blockID is the identifier that its maker gave a block device, the same on all
// hosts; empty: it has no such name.
func (h *host) blockID(major, minor uint32) string {
	dir, err := filepath.EvalSymlinks(h.path(fmt.Sprintf("/sys/dev/block/%d:%d", major, minor)))
	if err != nil {
		return ""
	}
	read := func(file string) string {
		text, _ := os.ReadFile(filepath.Join(dir, file))
		return strings.TrimSpace(string(text))
	}
	part := ""
	if number := read("partition"); number != "" {
		dir, part = filepath.Dir(dir), " partition "+number
	}
	for _, file := range []string{"dm/uuid", "wwid", "device/wwid"} {
		if id := read(file); id != "" {
			return wwid(id) + part
		}
	}
	return ""
}

// wwid writes the name of a disk as multipath does, whatever its source.
func wwid(id string) string {
	if own, ok := strings.CutPrefix(id, "naa."); ok {
		return "3" + own
	}
	if own, ok := strings.CutPrefix(id, "eui."); ok {
		return "2" + own
	}
	return strings.TrimPrefix(id, "mpath-")
}
