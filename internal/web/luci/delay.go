package luci

import (
	"sync"
	"time"
)

// delays throttles logins after failures. From the third failure on, each failure doubles the delay before
// the next attempt is checked, up to maxDelay. There is one counter for each client address and one for each
// pair of address and user. There is none for a user as such, so that strangers cannot lock a user out.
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
	// forget is the time after the last failure at which a failure counter is reset.
	forget       = time.Hour
	maxAddresses = 100_000
)

// delay returns the delay after n failures.
func delay(n int) time.Duration {
	if n < 3 {
		return 0
	}
	return min(maxDelay, time.Second<<min(n-3, 20))
}

// keys returns the counters that a login affects, each with the number of extra failures that it tolerates.
// The counter for the address tolerates more, because several users may share the address.
func keys(address, user string) map[string]int {
	from := networkOf(address)
	return map[string]int{from: 10, from + " " + user: 0}
}

// begin returns how much longer a login must wait, or 0 if its password may be checked. After a result of 0,
// the login counts as failed until delays.succeed is called, so that concurrent attempts cannot bypass the
// delay.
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
