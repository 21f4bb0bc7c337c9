package luci

import (
	"sync"
	"time"
)

// delays are what failed logins cost: from the third on each doubles the time until
// the next one is looked at, up to maxDelay. They are counted by address, and by
// address and user; never by user alone, so that strangers cannot lock a user out.
type delays struct {
	mu     sync.Mutex
	failed map[string]*failures
	now    func() time.Time
}

type failures struct {
	n    int
	last time.Time
}

const (
	maxDelay = 5 * time.Minute
	// forget is how long after the last failure an address is new again.
	forget       = time.Hour
	maxAddresses = 100_000
)

// delay is what n failures cost.
func delay(n int) time.Duration {
	if n < 3 {
		return 0
	}
	return min(maxDelay, time.Second<<min(n-3, 20))
}

// keys are what a login counts for; an address may fail for more users than one.
func keys(address, user string) map[string]int {
	from := networkOf(address)
	return map[string]int{from: 10, from + " " + user: 0}
}

// begin returns how long a login must wait still. One that may be looked at, 0, counts
// as failed until succeed takes that back, so that many at once are no way around.
func (d *delays) begin(address, user string) time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := d.now()
	for key, free := range keys(address, user) {
		if f := d.failed[key]; f != nil {
			if wait := f.last.Add(delay(f.n - free)).Sub(now); wait > 0 {
				return wait
			}
		}
	}
	if len(d.failed) > maxAddresses {
		for key, f := range d.failed {
			if now.Sub(f.last) > forget || len(d.failed) > 2*maxAddresses {
				delete(d.failed, key)
			}
		}
	}
	for key := range keys(address, user) {
		f := d.failed[key]
		if f == nil || now.Sub(f.last) > forget {
			f = &failures{}
			d.failed[key] = f
		}
		f.n++
		f.last = now
	}
	return 0
}

func (d *delays) succeed(address, user string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	from := networkOf(address)
	delete(d.failed, from+" "+user)
	if f := d.failed[from]; f != nil {
		f.n--
	}
}
