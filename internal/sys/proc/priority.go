package proc

import (
	"errors"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// SetScheduler applies a scheduling policy to all threads of this process. Later threads and children inherit
// the policy, unless attr has SCHED_FLAG_RESET_ON_FORK.
func SetScheduler(attr unix.SchedAttr) error {
	threads, err := os.ReadDir("/proc/self/task")
	for _, thread := range threads {
		id, _ := strconv.Atoi(thread.Name())
		if err := unix.SchedSetAttr(id, &attr, 0); err != nil && !errors.Is(err, unix.ESRCH) {
			return err
		}
	}
	return err
}
