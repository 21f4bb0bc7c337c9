package hypervisor

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	"libvirt.org/go/libvirt"

	"fangnetz/internal/model/cluster"
)

func TestJudgeDiskRequests(t *testing.T) {
	type step struct {
		sample diskSample
		event  string // the reason of an I/O error on vda before the sample
		want   cluster.Fault
	}
	counts := func(hidden bool, vda, vdb int64) diskSample {
		return diskSample{disks: []diskCount{{"vda", "disk0", hidden, vda}, {"vdb", "disk1", hidden, vdb}}}
	}
	threads := func(t ...blockedThread) diskSample { return diskSample{threads: t} }
	first, again, other := blockedThread{"1", "7"}, blockedThread{"1", "8"}, blockedThread{"2", "7"}
	for name, c := range map[string]struct {
		reported cluster.Fault
		steps    []step // 20 s apart
	}{
		"idle": {"", []step{{counts(false, 1, 1), "", ""}, {counts(false, 1, 1), "", ""}}},
		"slow": {"", []step{{threads(first), "", ""}, {threads(again), "", ""}}},
		"the oldest request completes": {"", []step{{threads(first), "", ""}, {threads(first, other), "", cluster.FaultStalled},
			{threads(other), "", ""}}},
		"the kernel wakes a waiting thread": {"", []step{{threads(first), "", ""}, {threads(first), "", cluster.FaultStalled},
			{threads(again), "", cluster.FaultStalled}, {diskSample{threads: []blockedThread{again.wokenOnce()}, disks: counts(false, 2, 2).disks}, "", ""}}},
		"blocked monitor": {"", []step{{diskSample{blocked: true}, "", cluster.FaultStalled}}},
		"full":            {"", []step{{counts(false, 1, 1), "enospc", ""}}},
		"the guest gives up one disk": {"", []step{{counts(false, 1, 1), "eio", cluster.FaultErrors},
			{counts(false, 1, 2), "", cluster.FaultErrors}, {counts(false, 1, 3), "", cluster.FaultErrors}}},
		"ignored errors count as completed": {"", []step{{counts(false, 1, 1), "eio", cluster.FaultErrors},
			{counts(false, 2, 1), "eio", cluster.FaultErrors}, {counts(false, 3, 1), "", cluster.FaultErrors}, {counts(false, 4, 1), "", ""}}},
		"errors before a restart of cmand": {cluster.FaultErrors, []step{{counts(false, 1, 1), "", cluster.FaultErrors},
			{counts(false, 1, 1), "", cluster.FaultErrors}, {counts(false, 2, 1), "", ""}}},
		"hidden disks take turns": {"", []step{{counts(true, 1, 1), "", ""}, {counts(true, 1, 2), "", cluster.FaultSilent},
			{diskSample{}, "", cluster.FaultSilent}, {counts(true, 2, 2), "", ""}}},
	} {
		var w diskWatch
		now := time.Now()
		for i, s := range c.steps {
			if now = now.Add(20 * time.Second); s.event != "" {
				w.noteError("web", &libvirt.DomainEventIOErrorReason{DevAlias: "disk0", Action: libvirt.DOMAIN_EVENT_IO_ERROR_REPORT, Reason: s.event}, now)
			}
			if got, _, _ := w.judge("web", s.sample, c.reported, now); got != s.want {
				t.Errorf("%s, step %d: the fault is %q; want %q", name, i, got, s.want)
			}
		}
	}
}

func TestActiveGuest(t *testing.T) {
	var w diskWatch
	began := time.Now()
	for _, s := range []struct {
		second    int
		completed int64
		want      bool
	}{{0, 1, false}, {5, 1, false}, {10, 2, true}, {60, 2, true}, {70, 2, false},
		{1000, 9, false}, // the requests may be much older than this fault
		{1005, 10, true}} {
		now := began.Add(time.Duration(s.second) * time.Second)
		w.judge("web", diskSample{disks: []diskCount{{"vda", "disk0", false, s.completed}}}, "", now)
		if got := w.active("web", now); got != s.want {
			t.Errorf("after %d s: active = %t", s.second, got)
		}
	}
}

func TestBlockedThreads(t *testing.T) {
	dir := t.TempDir()
	for i, thread := range []struct {
		state string
		call  int
	}{{"D (disk sleep)", unix.SYS_IOCTL}, {"S (sleeping)", unix.SYS_PWRITE64}, {"S (sleeping)", unix.SYS_FUTEX}, {"R (running)", unix.SYS_PWRITE64}} {
		task := fmt.Sprint(dir, "/", i)
		status := "Name:\tworker\nState:\t" + thread.state + "\nvoluntary_ctxt_switches:\t7\nnonvoluntary_ctxt_switches:\t9\n"
		if err := errors.Join(os.Mkdir(task, 0o700), os.WriteFile(task+"/status", []byte(status), 0o600),
			os.WriteFile(task+"/syscall", fmt.Append(nil, thread.call, " 0x9 0x0"), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	if got, want := blockedThreadsIn(dir), []blockedThread{{"0", "7"}, {"1", "7"}}; !slices.Equal(got, want) {
		t.Errorf("blocked threads = %v; want %v", got, want)
	}
}
