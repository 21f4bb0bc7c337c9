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
	maxForUser  = 20 // sessions per user
)

// cookieName has the __Host- prefix, so browsers do not share the cookie with other hosts or over plain HTTP.
const cookieName = "__Host-luci"

// account is a logged-in user's connection to luci-login, the privileged PAM helper.
type account interface {
	Dial(ctx context.Context) (net.Conn, error) // connects to cmand as the user
	Close() error
}

// session is the state of one logged-in browser. Its ID is sent only in the cookie.
type session struct {
	user    string
	address string // client address at login
	token   string // CSRF token, included in every form
	account account
	cmand   *wire.Client // connects as the user
	began   time.Time
	ended   chan struct{} // closed by sessions.remove

	mu         sync.Mutex
	used       time.Time
	streams    int
	permission wire.Permission
	asked      time.Time // time at which session.permission was last fetched from cmand
	tasks      []*task   // oldest first
	examined   examination
	draft      draft
	origins    []origin // of the latest forms, oldest first
	masker     masker

	lookups lookups // has its own lock
}

// sessions holds all sessions by ID. They are lost when luci exits.
type sessions struct {
	mu  sync.Mutex
	all map[string]*session
	now func() time.Time
}

// add starts a session and returns its new random ID. It reports false if there are too many sessions.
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
	if his >= maxForUser {
		// Evict the user's least recently used session, so that a script that never logs out cannot lock
		// anybody out.
		s.remove(oldest)
	}
	id := rand.Text() // the ID has 130 random bits
	now := s.now()
	s.all[id] = &session{user: user, address: address, token: rand.Text(), account: a, cmand: wire.Over(a.Dial).For(address), began: now, used: now, ended: make(chan struct{})}
	return id, true
}

// of returns the session of a request, or nil. manualFenceResult is true if the user caused the request, and false for
// an automatic request, which does not keep the session alive.
func (s *sessions) of(r *http.Request, manual bool) *session {
	c, err := r.Cookie(cookieName)
	if err != nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.expire()
	found := s.all[c.Value]
	if found != nil && manual {
		found.used = s.now()
	}
	return found
}

// byID returns a session, or nil.
func (s *sessions) byID(id string) *session {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.all[id]
}

// end logs out the session to which a request belongs.
func (s *sessions) end(r *http.Request) {
	c, err := r.Cookie(cookieName)
	if err != nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all[c.Value] != nil {
		s.remove(c.Value)
	}
}

// remove ends a session and its consoles. The caller must hold s.mu.
func (s *sessions) remove(id string) {
	close(s.all[id].ended)
	s.all[id].account.Close()
	delete(s.all, id)
}

// expire ends the sessions that are idle or too old. The caller must hold s.mu.
func (s *sessions) expire() {
	now := s.now()
	for id, one := range s.all {
		if now.Sub(one.used) >= idleTime || now.Sub(one.began) >= login.Lifetime {
			s.remove(id)
		}
	}
}

// may returns the user's permission level, so that pages offer only permitted actions. cmand itself enforces
// the permissions. If cmand does not respond, the result is the last known level.
func (s *session) may(ctx context.Context, now time.Time) wire.Permission {
	s.mu.Lock()
	permission, fresh := s.permission, now.Sub(s.asked) < time.Minute
	s.mu.Unlock()
	if fresh {
		return permission
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	answer, err := s.cmand.Permission(ctx)
	if err != nil {
		return permission
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.permission, s.asked = answer, now
	return answer
}
