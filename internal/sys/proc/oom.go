package proc

import (
	"fmt"
	"os"
	"os/exec"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// A child inherits its parent's oom_score_adj, and can fork before the parent could reset it. A protected
// process therefore gives up its protection for the moment in which it starts a child.

// oomExempt is the oom_score_adj of a process that the OOM killer never chooses.
const oomExempt = "-1000"

// forkTime limits how long one start suspends the protection. A start that takes longer has forked, and hangs
// in execve.
const forkTime = time.Second

// oomGuard is the OOM protection of this process.
var oomGuard struct {
	sync.Mutex
	own, children string // oom_score_adj of this process and of its children; empty without protection
	starts        int    // number of starts that suspend the protection
}

func oomFile(pid int) string { return fmt.Sprintf("/proc/%d/oom_score_adj", pid) }

const ownOOMFile = "/proc/self/oom_score_adj"

// ExemptFromOOM exempts another process from the OOM killer. Its later children inherit the exemption.
func ExemptFromOOM(pid int) error { return os.WriteFile(oomFile(pid), []byte(oomExempt), 0) }

// ExemptSelfFromOOM exempts this process from the OOM killer. The children that this package starts keep the
// previous oom_score_adj.
func ExemptSelfFromOOM() error { return setOwnOOMScore(oomExempt) }

// LockMemory keeps the pages of this process out of swap. It locks each only once it is touched, because Go reserves
// far more than it uses.
func LockMemory() error { return unix.Mlockall(unix.MCL_CURRENT | unix.MCL_FUTURE | unix.MCL_ONFAULT) }

func setOwnOOMScore(score string) error {
	oomGuard.Lock()
	defer oomGuard.Unlock()
	before, err := os.ReadFile(ownOOMFile)
	if err == nil {
		err = os.WriteFile(ownOOMFile, []byte(score), 0)
	}
	if err == nil {
		oomGuard.own, oomGuard.children = score, string(before)
	}
	return err
}

// Spawn is like cmd.Start, but the child does not inherit the exemption of ExemptSelfFromOOM.
func Spawn(cmd *exec.Cmd) error {
	countStart(1)
	restore := sync.OnceFunc(func() { countStart(-1) })
	defer restore()
	defer time.AfterFunc(forkTime, restore).Stop()
	return cmd.Start()
}

// countStart changes the number of starts in progress, and applies the oom_score_adj for that number.
func countStart(change int) {
	oomGuard.Lock()
	defer oomGuard.Unlock()
	oomGuard.starts += change
	score := oomGuard.own
	if oomGuard.starts > 0 {
		score = oomGuard.children
	}
	if score != "" {
		_ = os.WriteFile(ownOOMFile, []byte(score), 0) // both values were accepted before
	}
}
