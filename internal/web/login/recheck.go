package login

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/user"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/msteinert/pam/v2"

	"fangnetz/internal/sys/wait"
)

// A login ends only on evidence. The directory server may be the very guest that the user has to start.

const (
	recheckInterval = 20 * time.Second
	recheckTime     = 10 * time.Second // timeout of one check
	// maxRechecks is separate from maxChecks, so that attempts to log in cannot keep an account from being checked.
	maxRechecks = 8
)

const shadowFile, groupFile = "/etc/shadow", "/etc/group"

// revocation is the evidence that ends a login.
type revocation string

func (r revocation) Error() string { return string(r) }

// refusals are the results with which PAM rejects an account. Debian's stack reports an expired account as ErrAuth.
var refusals = []pam.Error{pam.ErrAcctExpired, pam.ErrAuth, pam.ErrAuthtokExpired, pam.ErrNewAuthtokReqd, pam.ErrPermDenied}

// passwordSum returns a digest of a user's password hash, or "" if the shadow file does not list the user. Locking an
// account changes that hash.
func passwordSum(shadow []byte, name string) string {
	for line := range strings.Lines(string(shadow)) {
		if rest, ok := strings.CutPrefix(line, name+":"); ok {
			hash, _, _ := strings.Cut(rest, ":")
			return fmt.Sprintf("%x", sha256.Sum256([]byte(hash)))
		}
	}
	return ""
}

// recheck returns the present identity of a user who is logged in. Only a revocation ends the login.
func (q question) recheck() (*identity, error) {
	known := q.Known
	shadow, err := os.ReadFile(shadowFile)
	if err == nil && known.Password != "" && passwordSum(shadow, known.Name) != known.Password {
		return nil, revocation("the account was locked or deleted, or its password was changed")
	}
	who, err := identify(known.Name)
	switch {
	case errors.As(err, new(user.UnknownUserError)) && directoryAnswers(known):
		err = revocation("the account was deleted from its directory")
	case err != nil: // NSS gives the same answer for a deleted user as for an unreachable directory
		who = new(*known)
		who.Groups, err = groupsOf(who)
	case who.UID != known.UID:
		err = revocation("the name belongs to another user ID")
	default:
		err = q.accountRevocation()
	}
	if err != nil {
		return nil, err
	}
	who.Password = known.Password
	for _, id := range known.Groups {
		if slices.Contains(who.Groups, id) {
			continue
		}
		if _, err := user.LookupGroupId(fmt.Sprint(id)); err != nil { // NSS omits the groups of an unreachable directory
			who.Groups = append(who.Groups, id)
		}
	}
	return who, nil
}

// directoryAnswers reports whether NSS finds one of the user's groups that is not local.
func directoryAnswers(who *identity) bool {
	local, err := os.ReadFile(groupFile)
	return err == nil && slices.ContainsFunc(who.Groups, func(id uint32) bool {
		if strings.Contains(string(local), fmt.Sprintf(":%d:", id)) {
			return false
		}
		_, err := user.LookupGroupId(fmt.Sprint(id))
		return err == nil
	})
}

// accountRevocation runs PAM's account modules. It returns nil unless they reject the account.
func (q question) accountRevocation() error {
	t, err := q.start()
	if err != nil {
		return nil
	}
	defer t.End()
	err = t.AcctMgmt(pam.DisallowNullAuthtok | pam.Silent)
	if result, ok := errors.AsType[pam.Error](err); ok && slices.Contains(refusals, result) {
		return revocation("PAM rejects the account: " + err.Error())
	}
	return nil
}

// standing is what the latest check has found out about a user who is logged in.
type standing struct {
	server  *Server
	slots   chan struct{} // shared by all logins
	address string
	who     atomic.Pointer[identity] // nil after a revocation
}

// follow checks the account periodically until ctx is done.
func (s *standing) follow(ctx context.Context) {
	for wait.Sleep(ctx, cmp.Or(s.server.Interval, recheckInterval)) == nil {
		s.refresh(ctx)
	}
}

func (s *standing) refresh(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, recheckTime)
	defer cancel()
	select {
	case s.slots <- struct{}{}:
		defer func() { <-s.slots }()
	case <-ctx.Done():
		return
	}
	known := s.who.Load()
	if known == nil {
		return
	}
	dir, release := s.server.withoutFaillock()
	defer release()
	who, err := s.server.runChecker(ctx, question{s.server.Service, dir, attempt{User: known.Name, Address: s.address}, known})
	switch {
	case errors.As(err, new(revocation)):
		s.server.Log.Warn("login revoked", "user", known.Name, "address", s.address, "reason", err)
		s.who.Store(nil)
	case err != nil:
		s.server.Log.Warn("cannot check the account; the login continues", "user", known.Name, "err", err)
	case who.GID != known.GID || !slices.Equal(who.Groups, known.Groups):
		s.who.CompareAndSwap(known, who) // the result of a concurrent check stays
	}
}
