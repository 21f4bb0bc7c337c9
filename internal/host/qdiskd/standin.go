package qdiskd

import (
	"bytes"
	"log/slog"
	"os"

	"fangnetz/internal/sys/atomicfile"
)

// standIn keeps the failover of a two_node pair whose <quorumd> names a disk that never worked.
// Each node then casts the disk's vote itself, so both sides of a split have quorum and fencing
// decides, as with two_node. Nodes that disagree about the disk are therefore safe too.
type standIn struct {
	unused bool // cluster.conf allows it, and this node has never used a quorum disk
	// paired: both nodes have been members since this one joined. Otherwise a node that was fenced
	// could boot, fence the survivor, and run on old state.
	paired bool
	marks  marks
	log    *slog.Logger
}

// marks are the files that keep the fields of a standIn for later processes.
type marks struct{ used, paired string }

// loadStandIn takes only a file that is certainly absent as proof that the disk is unused.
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

// note writes a mark in the background, because the loop must not wait for the system disk.
func (s standIn) note(file string) {
	go func() {
		if err := atomicfile.WriteFile(file, []byte("format 1\n"), 0o644); err != nil {
			s.log.Warn("cannot save whether the quorum disk is in use", "err", err)
		}
	}()
}

// loggedUse looks for the only trace of a working disk that release 0.3 left on a node.
func loggedUse(logFile string) bool {
	text, _ := os.ReadFile(logFile) // no log, no trace
	rotated, _ := os.ReadFile(logFile + ".1")
	return bytes.Contains(append(rotated, text...), []byte("the quorum disk is available"))
}

// observe takes the size of the ring, and whether the disk works and whether it votes for this node.
// A disk that appears while the node is alone takes over only with its vote, so that quorum has no gap.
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
