package qdisk

import (
	"path/filepath"
	"strings"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/mounts"
)

// Fitness is what is known about a kind of storage as the place of a quorum disk, when a peer dies.
type Fitness int

// The values of Fitness.
const (
	Tested   Fitness = iota // the survivor's heartbeats continue
	Untested                // no test with a dead peer has run
	Blocking                // the survivor's heartbeats block for longer than its lease
)

// BlockingProblem describes a file on CephFS. For its size, Ceph waits for every client that has it open for writing.
const BlockingProblem = "is on CephFS, which blocks it for a minute after a node has died, so that the survivor loses quorum"

// FitnessOf rates a mount. Only hosts with a common kernel can share a local file system, which no peer can block.
func FitnessOf(m mounts.Mount) Fitness {
	switch {
	case strings.Contains(m.Type, "ceph"):
		return Blocking
	case m.Type != "nfs4" && m.Served():
		return Untested
	}
	return Tested
}

// StorageOf returns the kind of storage that holds a path, and rates it. It can block on that storage. `root` is a
// prefix that only tests set.
func StorageOf(root, path string) (kind string, _ Fitness) {
	if cluster.InDev(path) {
		device, _ := filepath.EvalSymlinks(root + path)
		for _, driver := range []string{"rbd", "nbd", "nvme"} {
			if strings.HasPrefix(filepath.Base(device), driver) {
				return driver, Untested
			}
		}
		return "a block device", Tested
	}
	if dir, err := filepath.EvalSymlinks(root + filepath.Dir(path)); err == nil {
		path = strings.TrimPrefix(dir, root)
	}
	table, _ := mounts.Active(root)
	m := table.Of(path)
	return m.Type, FitnessOf(m)
}
