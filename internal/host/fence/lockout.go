package fence

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"fangnetz/internal/model/cluster"
)

// Many BMCs lock an account after three rejected logins, and forget them after five minutes without one. Checks
// therefore hold a rejected password back. Real fencing always sends it.
const (
	commandPause  = 15 * time.Second // covers the other queries of the same command
	lockoutWindow = 6 * time.Minute
	periodicPause = time.Hour
	maxRejections = 2
)

// ErrRejected means that a BMC has rejected the user or the password.
var ErrRejected = errors.New("repeated attempts can lock the account for some minutes")

// Login is the result of a login to a BMC.
type Login struct {
	Key       string // a digest of the address, the user and the password
	Rejection string `json:",omitempty"` // empty if the BMC has accepted the login
}

// Logins remembers the rejected logins. The zero value is ready for use.
type Logins struct {
	// Share tells the other members of a result, because a BMC counts the logins of all nodes. It may be nil.
	Share func(context.Context, Login)

	mu       sync.Mutex
	rejected map[string]rejections
}

type rejections struct {
	why   string
	last  time.Time
	count int // without a pause of lockoutWindow
	// repeated is set from the second rejection in a row. Some BMCs now and then reject a correct password once.
	repeated bool
}

type periodicKey struct{}

// Periodic marks a check that no administrator has asked for.
func Periodic(ctx context.Context) context.Context {
	return context.WithValue(ctx, periodicKey{}, true)
}

// Note records a login of any node, and reports whether that has changed anything.
func (l *Logins) Note(login Login) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	r, known := l.rejected[login.Key]
	if login.Rejection == "" {
		delete(l.rejected, login.Key)
		return known
	}
	if time.Since(r.last) >= lockoutWindow {
		r.count = 0
	}
	if l.rejected == nil {
		l.rejected = map[string]rejections{}
	}
	l.rejected[login.Key] = rejections{login.Rejection, time.Now(), r.count + 1, known}
	return true
}

// attempt calls logIn, unless the password must be held back.
func (l *Logins) attempt(ctx context.Context, key string, logIn func() error) error {
	l.mu.Lock()
	r := l.rejected[key]
	l.mu.Unlock()
	pause := commandPause
	if r.count >= maxRejections {
		pause = lockoutWindow
	}
	periodic := ctx.Value(periodicKey{}) != nil
	switch since := time.Since(r.last); {
	case periodic && (since < pause || r.repeated && since < periodicPause):
		return rejection(r.why)
	case since < pause:
		return fmt.Errorf("%w, so the next attempt waits until %s", rejection(r.why), cluster.Clock(r.last.Add(pause).Unix()))
	}
	err := logIn()
	why, rejected := errors.AsType[rejection](err)
	conclusive := rejected || err == nil && ctx.Err() == nil
	if login := (Login{key, string(why)}); conclusive && l.Note(login) && l.Share != nil {
		l.Share(ctx, login)
	}
	return err
}

// rejection is the cause of an ErrRejected.
type rejection string

func (r rejection) Error() string { return string(r) + "; " + ErrRejected.Error() }
func (rejection) Unwrap() error   { return ErrRejected }
