package corosync

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"fangnetz/internal/host/ringrules"

	"fangnetz/internal/model/timing"
	"fangnetz/internal/sys/proc"
)

// lockFile is the file that corosync keeps locked while it runs. The path is compiled into corosync.
const lockFile = ringrules.LockFile

// fewCPUs is the CPU count up to which corosync gets no real-time priority. It could occupy nearly all of
// those CPUs: in a storm of join messages, its main thread and knet's sending and receiving threads are all
// busy.
const fewCPUs = 4

// RealTime reports whether corosync gets real-time priority on this host. On a host with few CPUs, corosync
// gets the highest normal priority instead, so that it cannot starve the processes that supervise it.
func RealTime() bool { return runtime.NumCPU() > fewCPUs }

// systemSection returns the system section of corosync.conf, which configures the corosync process. corosync
// applies the section only at startup, but a change to it does not make a reload fail.
func (o Options) systemSection() string {
	scheduling := "\tsched_rr: no\n\tpriority: max\n"
	if RealTime() {
		scheduling = ""
	}
	return fmt.Sprintf("system {\n\tstate_dir: %s\n%s}\n", o.memoryStateDir(), scheduling)
}

// logFile returns the path of corosync's log. A running corosync keeps its current file. In that case logFile
// does not test whether the file is usable, because its disk may hang.
func (o Options) logFile(running bool) string {
	if !running {
		return o.process().UsableLog()
	}
	conf, _ := os.ReadFile(o.conf()) // the error is ignored: a missing corosync.conf is rewritten later
	if inMemory := o.process().MemoryLog(); strings.Contains(string(conf), logTo(inMemory)) {
		return inMemory
	}
	return o.LogFile
}

func (o Options) process() proc.Daemon {
	return proc.Daemon{Name: "corosync", LockFile: lockFile, LogFile: o.LogFile}
}

// ownPID returns the process ID of corosync, or 0. It fails if cmand did not start that process.
func (o Options) ownPID() (int, error) {
	pid, err := o.process().PID()
	if pid != 0 && !proc.HasArgument(pid, o.conf()) {
		return 0, &AlreadyRunningError{pid}
	}
	return pid, err
}

// Running reports whether this host runs a corosync that a cmand started with the corosync.conf in runDir.
func Running(runDir string) bool {
	runDir, err := filepath.Abs(runDir)
	if err != nil {
		return false
	}
	pid, _ := Options{RunDir: runDir}.ownPID() // pid is 0 after any error
	return pid != 0
}

// StopRunning stops the corosync that Running reports, if there is one.
func StopRunning(ctx context.Context, runDir string) error {
	if !Running(runDir) {
		return nil
	}
	return Options{}.process().Stop(ctx)
}

// exemptFromOOM protects the running corosync from the OOM killer, because its death ends the node's VMs.
// corosync has no children that could inherit the exemption.
func (o Options) exemptFromOOM() {
	if pid, _ := o.ownPID(); pid != 0 {
		_ = proc.ExemptFromOOM(pid) // cmand has logged the same failure for itself
	}
}

// spawn starts a corosync that outlives cmand.
func spawn(o Options) (*proc.Child, error) {
	if err := o.copyRingID(diskStateDir, o.memoryStateDir()); err != nil {
		return nil, fmt.Errorf("cannot restore corosync's membership number: %v", err)
	}
	return o.process().Start([]string{o.Corosync, "-f", "-c", o.conf()}, resolverBounds())
}

// resolverBounds returns an environment entry that shortens corosync's DNS timeouts (resolv.conf(5)).
// corosync blocks during a lookup, and a long one would drop it from the membership. A RES_OPTIONS value
// set by the administrator takes precedence.
func resolverBounds() string {
	return "RES_OPTIONS=" + cmp.Or(os.Getenv("RES_OPTIONS"), "timeout:1 attempts:1")
}

// stopChild stops a corosync whose start has failed.
func (c *Corosync) stopChild(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timing.CorosyncExit)
	defer cancel()
	return c.child.Stop(ctx)
}

// exitReason describes the exit of the corosync that this cmand started.
func (c *Corosync) exitReason() string {
	return c.child.Outcome() + ": " + c.child.LastLogLine("Corosync Cluster Engine exiting")
}
