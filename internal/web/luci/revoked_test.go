package luci

import (
	"context"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/web/login"
)

func (dialer) Check() error { return nil }

// changingAccount is an account that an administrator changes. As with luci-login, a change takes effect with a check.
type changingAccount struct {
	next, checked atomic.Pointer[account] // nil if the account is closed
}

// changeAccounts makes the next login use a changingAccount.
func changeAccounts(l *lab) *changingAccount {
	changing, open := &changingAccount{}, l.open
	l.open = func(ctx context.Context, user, password, code, address string) (string, account, error) {
		name, a, err := open(ctx, user, password, code, address)
		changing.next.Store(&a)
		changing.checked.Store(&a)
		return name, changing, err
	}
	return changing
}

func (a *changingAccount) Check() error {
	a.checked.Store(a.next.Load())
	if a.checked.Load() == nil {
		return login.ErrRevoked
	}
	return nil
}

func (a *changingAccount) Dial(ctx context.Context) (net.Conn, error) {
	if now := a.checked.Load(); now != nil {
		return (*now).Dial(ctx)
	}
	return nil, login.ErrRevoked
}

func (*changingAccount) Close() error { return nil }

func TestRevokedAccountCannotAct(t *testing.T) {
	t.Parallel()
	l := start(t)
	a := changeAccounts(l)
	b := l.as(t, "operate")
	token := b.token()
	a.next.Store(nil)
	_, text := b.post("/act", "token", token, "verb", "freeze", "service", name("vm:web"))
	if did := l.take(); did != "" || !strings.Contains(text, "Password") {
		t.Errorf("cmand got %q; want nothing, and the login form:\n%s", did, text)
	}
	if status, _ := b.get("/seen?page=/"); status != http.StatusForbidden {
		t.Errorf("the Status page is updated with status %d; want 403", status)
	}
}

func TestRevokedAccountLosesItsConsoles(t *testing.T) {
	t.Parallel()
	c, l := playConsoles(t)
	l.consoleTime = 20 * time.Millisecond
	_, reader, _ := inFrontOf(t, c, wire.Inspect).open(t.Context(), "rita", "", "", "")
	a := changeAccounts(l)
	for change, next := range map[string]*account{"closed": nil, "out of its group": &reader} {
		b := l.as(t, "root")
		a.next.Store(next)
		if _, status := b.dialConsole("vm:web", b.url); status != http.StatusForbidden {
			t.Errorf("%s: a new console gets status %d; want 403", change, status)
		}
		v := l.as(t, "root").console("vm:web")
		v.awaitNotice("Connected")
		v.Read(v.ctx) // the display's greeting
		a.next.Store(next)
		a.Check() // luci-login does that periodically
		v.wantClosed()
	}
}
