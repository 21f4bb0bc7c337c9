package login

import (
	"errors"
	"fmt"
	"os"
	"os/user"
	"strconv"
	"strings"

	"github.com/msteinert/pam/v2"
)

// conversation answers PAM's prompts. The first hidden one gets the password, and every later one the code, if there is one.
func (a attempt) conversation() func(pam.Style, string) (string, error) {
	passwordGiven := false
	return func(style pam.Style, _ string) (string, error) {
		switch {
		case style != pam.PromptEchoOff && style != pam.PromptEchoOn:
			return "", nil
		case passwordGiven && a.Code != "":
			return a.Code, nil
		case style == pam.PromptEchoOn:
			return a.User, nil
		}
		passwordGiven = true
		return a.Password, nil
	}
}

// start begins a PAM transaction for the attempt.
func (q question) start() (t *pam.Transaction, err error) {
	a := q.Attempt
	if q.ConfDir != "" {
		t, err = pam.StartConfDir(q.Service, a.User, pam.ConversationFunc(a.conversation()), q.ConfDir)
	} else {
		t, err = pam.StartFunc(q.Service, a.User, a.conversation())
	}
	if err != nil {
		return nil, err
	}
	if err := errors.Join(t.SetItem(pam.Rhost, a.Address), t.SetItem(pam.Tty, "luci")); err != nil {
		t.End()
		return nil, err
	}
	return t, nil
}

// check uses PAM to verify the password, the code, and that the account may be used.
func (q question) check() (*identity, error) {
	a := q.Attempt
	if a.User == "" || strings.ContainsRune(a.User+a.Password+a.Code, 0) { // C would truncate the string at a NUL
		return nil, errors.New("empty or invalid user name")
	}
	t, err := q.start()
	if err != nil {
		return nil, err
	}
	defer t.End()
	// The file is read first, so that a password that changes during the login ends it.
	shadow, _ := os.ReadFile(shadowFile) // without the file, no account is local
	if err := t.Authenticate(pam.DisallowNullAuthtok | pam.Silent); err != nil {
		return nil, err
	}
	if err := t.AcctMgmt(pam.DisallowNullAuthtok | pam.Silent); errors.Is(err, pam.ErrNewAuthtokReqd) {
		return nil, ErrExpired
	} else if err != nil {
		return nil, err
	}
	name, err := t.GetItem(pam.User) // a PAM module may have changed the name
	if err != nil {
		return nil, err
	}
	who, err := identify(name)
	if err != nil {
		return nil, err
	}
	who.Password = passwordSum(shadow, who.Name)
	return who, nil
}

// identity holds a user's name and kernel credentials.
type identity struct {
	Name     string
	UID      int
	GID      int
	Groups   []uint32 // primary and supplementary groups
	Password string   // the passwordSum at the login; empty unless the account is local
}

func identify(name string) (*identity, error) {
	u, err := user.Lookup(name)
	if err != nil {
		return nil, err
	}
	who := &identity{Name: u.Username}
	if who.UID, err = strconv.Atoi(u.Uid); err != nil {
		return nil, err
	}
	if who.GID, err = strconv.Atoi(u.Gid); err != nil {
		return nil, err
	}
	who.Groups, err = groupsOf(who)
	return who, err
}

// groupsOf looks up a user's groups. The user need not exist.
func groupsOf(who *identity) (groups []uint32, err error) {
	ids, err := (&user.User{Username: who.Name, Gid: strconv.Itoa(who.GID)}).GroupIds()
	if err != nil {
		return nil, fmt.Errorf("cannot look up the groups of %s: %v", who.Name, err)
	}
	for _, id := range ids {
		n, err := strconv.ParseUint(id, 10, 32)
		if err != nil {
			return nil, err
		}
		groups = append(groups, uint32(n))
	}
	return groups, nil
}
