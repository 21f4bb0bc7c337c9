package storage

import (
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"fangnetz/internal/host/lvm"
	"fangnetz/internal/sys/blockdev"
)

// Multipath is the state of a multipath map.
type Multipath struct {
	Name           string
	Paths, Working int
}

// String describes the failed paths.
func (m Multipath) String() string {
	return fmt.Sprintf("%d of %d paths to the disk %s have failed", m.Paths-m.Working, m.Paths, m.Name)
}

// pathState matches one path in the dmsetup status of a multipath map: its device number, and A for active or
// F for failed.
var pathState = regexp.MustCompile(` \d+:\d+ ([AF])\b`)

// Multipaths returns the maps of this host, sorted. It asks the kernel, and runs no program if there is no map.
func Multipaths(ctx context.Context, root string, run lvm.Command) (all []Multipath, _ error) {
	mapped, _ := filepath.Glob(root + "/sys/block/dm-*")
	if !slices.ContainsFunc(mapped, func(dir string) bool { return blockdev.Device(dir).IsMultipath() }) {
		return nil, nil
	}
	text, err := run(ctx, "dmsetup", "status", "--target", "multipath")
	for _, line := range slices.Sorted(strings.Lines(text)) {
		var m Multipath
		m.Name, _, _ = strings.Cut(line, ":")
		for _, path := range pathState.FindAllStringSubmatch(line, -1) {
			if m.Paths++; path[1] == "A" {
				m.Working++
			}
		}
		if m.Paths > 0 {
			all = append(all, m)
		}
	}
	return all, err
}

// PathCounts remembers the most paths that each map has had, because Fibre Channel removes a path that stays lost.
type PathCounts map[string]int

// Degraded returns the names of the maps that work with fewer paths than they have had. The probes of VMs and of the
// witness report a map without any.
func (most PathCounts) Degraded(all []Multipath) (names []string) {
	for name := range most {
		if !slices.ContainsFunc(all, func(m Multipath) bool { return m.Name == name }) {
			delete(most, name)
		}
	}
	for _, m := range all {
		if most[m.Name] = max(most[m.Name], m.Paths); m.Working > 0 && m.Working < most[m.Name] {
			names = append(names, m.Name)
		}
	}
	return names
}

// SinglePath is the warning about a name that bypasses a multipath map.
func SinglePath(name, multipath string) string {
	return fmt.Sprintf("%s is only one path of a multipath device, and fails with that path; use %s", name, multipath)
}
