package hypervisor

import (
	"slices"
	"sync"
	"time"

	"fangnetz/internal/sys/ssh"
)

// logins briefly keeps the SSH connections of finished migrations, so that draining a node does not need
// one login per VM. A connection serves one migration at a time: concurrent migrations must not share a
// flow-control window, a cipher and an sshd process.
type logins struct {
	mu   sync.Mutex
	idle []*login
}

type login struct {
	remote
	to ssh.Destination
}

// keep stores an idle connection for reuse. The connection is closed unless logins.take removes it within
// limit.
func (l *logins) keep(to ssh.Destination, r remote, limit time.Duration) {
	kept := &login{r, to}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.idle = append(l.idle, kept)
	time.AfterFunc(limit, func() {
		if l.remove(func(other *login) bool { return other == kept }) != nil {
			r.Close()
		}
	})
}

// take returns a kept connection, or nil.
func (l *logins) take(to ssh.Destination) remote {
	return l.remove(func(kept *login) bool { return kept.to == to })
}

func (l *logins) remove(matches func(*login) bool) remote {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := slices.IndexFunc(l.idle, matches)
	if i < 0 {
		return nil
	}
	r := l.idle[i].remote
	l.idle = slices.Delete(l.idle, i, i+1)
	return r
}

func (l *logins) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, kept := range l.idle {
		kept.Close()
	}
	l.idle = nil
}
