package luci

import (
	"context"
	"crypto/rand"
	"net"
	"net/http"
	"sync"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/web/login"
)

// Limits of a session.
const (
	idleTime    = 30 * time.Minute
	maxSessions = 1000
	maxForUser  = 20 // sessions
)

// cookieName has the prefix that browsers keep from other hosts and from plain HTTP.
const cookieName = "__Host-luci"

// account is a user who is logged in.
type account interface {
	Dial(ctx context.Context) (net.Conn, error) // to cmand, as the user
	Close() error
}

// session is what is known of one browser. Its id is in the cookie alone.
type session struct {
	user    string
	address string // where the login came from
	token   string // in every form
	account account
	cmand   *wire.Client // as the user
	began   time.Time

	mu       sync.Mutex
	used     time.Time
	streams  int
	right    wire.Right
	asked    time.Time // when the right was
	tasks    []*task   // the latest last
	examined examination
	draft    draft
	shown    []byte // the text that the page with the text was made from
	masker   masker
}

// sessions are by id. They are lost when luci ends.
type sessions struct {
	mu  sync.Mutex
	all map[string]*session
	now func() time.Time
}

// add begins a session and returns its id, which no session had before.
func (s *sessions) add(user, address string, a account) (string, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.expire()
	if len(s.all) >= maxSessions {
		return "", false
	}
	his, oldest := 0, ""
	for id, other := range s.all {
		if other.user != user {
			continue
		}
		his++
		if oldest == "" || other.used.Before(s.all[oldest].used) {
			oldest = id
		}
	}
	if his >= maxForUser { // a script that never logs out locks nobody out
		s.all[oldest].account.Close()
		delete(s.all, oldest)
	}
	id := rand.Text() // 130 bits
	now := s.now()
	s.all[id] = &session{user: user, address: address, token: rand.Text(), account: a, cmand: wire.Over(a.Dial).For(address), began: now, used: now}
	return id, true
}

// of is the session of a request; nil: it has none. What a page does by itself
// does not keep a session alive.
func (s *sessions) of(r *http.Request, byHand bool) *session {
	c, err := r.Cookie(cookieName)
	if err != nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.expire()
	found := s.all[c.Value]
	if found != nil && byHand {
		found.used = s.now()
	}
	return found
}

// end logs the session of a request out.
func (s *sessions) end(r *http.Request) {
	c, err := r.Cookie(cookieName)
	if err != nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if found := s.all[c.Value]; found != nil {
		found.account.Close()
		delete(s.all, c.Value)
	}
}

// expire ends the sessions whose time is over; s.mu is held.
func (s *sessions) expire() {
	now := s.now()
	for id, one := range s.all {
		if now.Sub(one.used) >= idleTime || now.Sub(one.began) >= login.Lifetime {
			one.account.Close()
			delete(s.all, id)
		}
	}
}

// may is what the user may do, to offer nothing else: cmand itself decides. Without an
// answer it is the last one.
func (s *session) may(ctx context.Context, now time.Time) wire.Right {
	s.mu.Lock()
	right, fresh := s.right, now.Sub(s.asked) < time.Minute
	s.mu.Unlock()
	if fresh {
		return right
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	answer, err := s.cmand.Right(ctx)
	if err != nil {
		return right
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.right, s.asked = answer, now
	return answer
}
