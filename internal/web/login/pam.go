package login

import (
	"errors"
	"fmt"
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

// check uses PAM to verify the password, the code, and that the account may be used.
func (q question) check() (*identity, error) {
	a := q.Attempt
	if a.User == "" || strings.ContainsRune(a.User+a.Password+a.Code, 0) { // C would truncate the string at a NUL
		return nil, errors.New("empty or invalid user name")
	}
	respond := a.conversation()
	var t *pam.Transaction
	var err error
	if q.ConfDir != "" {
		t, err = pam.StartConfDir(q.Service, a.User, pam.ConversationFunc(respond), q.ConfDir)
	} else {
		t, err = pam.StartFunc(q.Service, a.User, respond)
	}
	if err != nil {
		return nil, err
	}
	defer t.End()
	if err := errors.Join(t.SetItem(pam.Rhost, a.Address), t.SetItem(pam.Tty, "luci")); err != nil {
		return nil, err
	}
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
	return identify(name)
}

// identity holds a user's name and kernel credentials.
type identity struct {
	Name   string
	UID    int
	GID    int
	Groups []uint32 // primary and supplementary groups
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
	ids, err := u.GroupIds()
	if err != nil {
		return nil, fmt.Errorf("cannot look up the groups of %s: %v", name, err)
	}
	for _, id := range ids {
		n, err := strconv.ParseUint(id, 10, 32)
		if err != nil {
			return nil, err
		}
		who.Groups = append(who.Groups, uint32(n))
	}
	return who, nil
}
