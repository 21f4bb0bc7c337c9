package luci

import (
	"context"
	"crypto/rand"
	"errors"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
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
	Check() error                               // checks the account and its groups again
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
	ended   chan struct{} // closed by session.end
	revoked atomic.Bool   // the session shows nothing more, but a new login inherits its edits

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

	lookups lookups     // has its own lock
	forms   submissions // likewise
}

// idle reports whether the session has lost its account. It can then only show the Status page.
func (s *session) idle() bool {
	select {
	case <-s.ended:
		return true
	default:
		return false
	}
}

// end closes the session's account and its consoles. The caller must hold sessions.mu.
func (s *session) end() {
	if !s.idle() {
		close(s.ended)
		s.account.Close()
	}
}

// inherit takes over the unfinished edits of an earlier session.
func (s *session) inherit(earlier *session) {
	earlier.mu.Lock()
	defer earlier.mu.Unlock()
	s.draft, s.origins, s.masker = earlier.draft, slices.Clone(earlier.origins), masker{slices.Clone(earlier.masker.values)}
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
	for id, other := range s.all {
		if len(s.all) >= maxSessions && other.idle() {
			s.remove(id)
		}
	}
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
	one := &session{user: user, address: address, token: rand.Text(), account: a, began: now, used: now, ended: make(chan struct{})}
	one.cmand = wire.Over(func(ctx context.Context) (net.Conn, error) {
		c, err := a.Dial(ctx)
		s.endIfRevoked(one, err)
		return c, err
	}).For(address)
	s.all[id] = one
	return id, true
}

// endIfRevoked ends a session if its account has returned login.ErrRevoked.
func (s *sessions) endIfRevoked(one *session, err error) {
	if errors.Is(err, login.ErrRevoked) {
		s.mu.Lock()
		defer s.mu.Unlock()
		one.revoked.Store(true)
		one.end()
	}
}

// recheck has the account of a session checked before it acts. It returns the session, or nil if that has ended.
func (s *sessions) recheck(one *session) *session {
	if one == nil || one.idle() {
		return nil
	}
	s.endIfRevoked(one, one.account.Check()) // after any other error, the connection to cmand fails too
	if one.idle() {
		return nil
	}
	one.mu.Lock()
	defer one.mu.Unlock()
	one.asked = time.Time{} // the groups may have changed
	return one
}

// of returns the session of a request, or nil if it has none that may act. `manual` is true if the user caused the
// request, and false for an automatic request, which does not keep the session from becoming idle.
func (s *sessions) of(r *http.Request, manual bool) *session {
	found := s.byID(sessionID(r))
	if found == nil || found.idle() {
		return nil
	}
	if manual {
		s.mu.Lock()
		defer s.mu.Unlock()
		found.used = s.now()
	}
	return found
}

// watching returns the session that may update a page automatically, or nil. An idle one may update only Status.
func (s *sessions) watching(r *http.Request, page string) *session {
	if path, _, _ := strings.Cut(page, "?"); path != "/" {
		return s.of(r, false)
	}
	found := s.byID(sessionID(r))
	if found == nil || found.revoked.Load() {
		return nil
	}
	return found
}

// sessionID returns the ID in a request's cookie, or "".
func sessionID(r *http.Request) string {
	c, err := r.Cookie(cookieName)
	if err != nil {
		return ""
	}
	return c.Value
}

// byID returns a session, which may be idle, or nil.
func (s *sessions) byID(id string) *session {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.expire()
	return s.all[id]
}

// end logs out the session to which a request belongs, and returns it, or nil.
func (s *sessions) end(r *http.Request) *session {
	s.mu.Lock()
	defer s.mu.Unlock()
	found := s.all[sessionID(r)]
	if found != nil {
		s.remove(sessionID(r))
	}
	return found
}

// remove ends a session, and forgets it. The caller must hold s.mu.
func (s *sessions) remove(id string) {
	s.all[id].end()
	delete(s.all, id)
}

// expire removes the sessions that are too old, and makes the unused ones idle. The caller must hold s.mu.
func (s *sessions) expire() {
	now := s.now()
	for id, one := range s.all {
		switch {
		case now.Sub(one.began) >= login.Lifetime:
			s.remove(id)
		case now.Sub(one.used) >= idleTime:
			one.end()
		}
	}
}

// may returns the user's permission level, so that pages offer only permitted actions. cmand itself enforces
// the permissions. If cmand does not respond, the result is the last known level.
func (s *session) may(ctx context.Context, now time.Time) wire.Permission {
	if s.idle() {
		return wire.Inspect
	}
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
