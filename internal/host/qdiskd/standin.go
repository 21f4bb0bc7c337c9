package qdiskd

import (
	"bytes"
	"log/slog"
	"os"

	"fangnetz/internal/sys/atomicfile"
)

// standIn preserves failover in a two_node cluster whose <quorumd> names a disk that has never worked. Each
// node then casts the disk's vote itself ("stands in" for the disk), so both sides of a split have quorum and
// fencing decides, as with two_node. Standing in is safe even if the nodes disagree about whether the disk
// works.
type standIn struct {
	unused bool // cluster.conf allows standing in, and this node has never used a quorum disk
	// paired means that both nodes have been members at the same time since this node joined. Without this
	// condition, a fenced node could boot, fence the survivor, and run on old state.
	paired bool
	marks  marks
	log    *slog.Logger
}

// marks holds the paths of the marker files that preserve a standIn's state across process restarts.
type marks struct{ used, paired string }

// loadStandIn restores the state from the marker files. The disk counts as unused only if its marker
// certainly does not exist, not if checking for it fails.
func loadStandIn(allowed bool, m marks, logFile string, log *slog.Logger) standIn {
	if !allowed {
		return standIn{}
	}
	s := standIn{marks: m, log: log}
	_, err := os.Stat(m.paired)
	s.paired = err == nil
	_, err = os.Stat(m.used)
	if s.unused = os.IsNotExist(err); s.unused && loggedUse(logFile) {
		s.unused = false
		s.note(m.used)
	}
	return s
}

// note writes a marker file in the background, because the event loop must not wait for the system disk.
func (s standIn) note(file string) {
	go func() {
		if err := atomicfile.WriteFile(file, []byte("format 1\n"), 0o644); err != nil {
			s.log.Warn("cannot save whether the quorum disk is in use", "err", err)
		}
	}()
}

// loggedUse reports whether the log shows that the disk has worked. Release 0.3 left no other record of
// that on a node.
func loggedUse(logFile string) bool {
	text, _ := os.ReadFile(logFile) // a missing log counts as empty
	rotated, _ := os.ReadFile(logFile + ".1")
	return bytes.Contains(append(rotated, text...), []byte("the quorum disk is available"))
}

// observe updates the state from the number of members, whether the disk works, and whether this node holds
// the disk's vote. If the disk starts to work while this node is the only member, standing in ends only once
// the node holds the real vote, so that quorum is not interrupted.
func (s *standIn) observe(members int, works, votes bool) {
	switch {
	case !s.unused:
	case votes || works && members > 1:
		s.unused = false
		s.note(s.marks.used)
	case members > 1 && !s.paired:
		s.paired = true
		s.note(s.marks.paired)
	}
}
