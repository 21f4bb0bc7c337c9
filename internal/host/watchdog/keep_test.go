package watchdog

import (
	"testing"
	"time"
)

// The keepalives end at the start. A VM that cannot be killed runs throughout.
func TestKeep(t *testing.T) {
	const start, s = time.Hour, time.Second
	for _, c := range []struct{ kept, leased, kill, lastPet time.Duration }{
		{188 * s, time.Hour, 188 * s, 187 * s},
		{188 * s, 34 * s, 188 * s, 187 * s},
		{10 * s, time.Hour, 30 * s, 59 * s},
		{40 * s, time.Hour, 40 * s, 59 * s},
		{10 * s, 20 * s, 20 * s, 19 * s},
	} {
		var j Judge
		var kill, lastPet time.Duration
		for at := time.Duration(0); at < 300*s; at += s {
			o := j.Decide(Facts{Now: start + at, Fed: start, LeaseEnd: start + c.leased, Kept: start + c.kept, Timeout: time.Minute, DeviceTimeout: 10 * s, Runs: true})
			if o.Kill && kill == 0 {
				kill = at
			}
			if o.PetUntil > start+at {
				lastPet = at
			}
		}
		if kill != c.kill || lastPet != c.lastPet {
			t.Errorf("%+v: the kill is at %v, and the last keepalive at %v", c, kill, lastPet)
		}
	}
}

func TestLockspacesCountAfterAWatchdogMethod(t *testing.T) {
	dir := t.TempDir()
	for i, c := range []struct{ method, counts bool }{{false, false}, {true, true}, {false, true}} {
		p := &process{o: Options{Socket: dir + "/socket", Lockspaces: func(bool) ([]string, error) { return []string{"gfs"}, nil }}}
		p.openLeases()
		p.hadDevice.Store(true)
		if p.noteReliance(c.method); p.holdsLocks(new(bool)) != c.counts {
			t.Errorf("process %d of one boot: want %+v", i+1, c)
		}
	}
}
