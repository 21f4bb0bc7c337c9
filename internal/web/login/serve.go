// Package login is the only part of luci that runs as root, in a process separate from the web server. It
// checks user names and passwords with PAM, and then connects to cmand as the user who logged in. The kernel
// reports that user to cmand, as it does for the command-line tools. luci therefore has no privileges of its
// own, and cmand need not trust luci.
//
// Each connection to the login process's socket is one login. The login lasts until the connection is closed,
// but no longer than [Lifetime].
package login

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os/user"
	"strconv"
	"strings"
	"time"

	"github.com/msteinert/pam/v2"
	"golang.org/x/sys/unix"
)

// Lifetime is the maximum duration of a login.
const Lifetime = 12 * time.Hour

const (
	maxMessage = 8 << 10 // bytes
	// firstMessageTimeout is the timeout for the web server's first message after it has connected.
	firstMessageTimeout = 10 * time.Second
	// maxChecks limits the number of concurrent password checks, because PAM may block on an unresponsive
	// directory server.
	maxChecks = 16
)

// attempt is the first message of a connection.
type attempt struct {
	User     string `json:"user"`
	Password string `json:"password"`
	Code     string `json:"code,omitempty"` // the second factor
	Address  string `json:"address"`        // the browser's address, for PAM's log
}

// answer is the reply to each message. Every message after the first requests a connection to cmand, and its
// reply passes that connection's file descriptor (SCM_RIGHTS).
type answer struct {
	User  string `json:"user,omitempty"` // the user name according to PAM
	Error string `json:"error,omitempty"`
	// Expired is set if every factor was right, but the password must be changed.
	Expired bool `json:"expired,omitempty"`
}

// Server answers luci's web server.
type Server struct {
	Service string // PAM service: the name of a file in /etc/pam.d
	ConfDir string // directory to use instead of /etc/pam.d; set by tests
	Cmand   string // path of cmand's socket
	Client  uint32 // UID that may send requests, in addition to root
	Log     *slog.Logger
}

// Serve handles connections on l, a socket of type SOCK_SEQPACKET, until l is closed.
func (s *Server) Serve(l *net.UnixListener) error {
	checks := make(chan struct{}, maxChecks)
	for {
		c, err := l.AcceptUnix()
		switch {
		case errors.Is(err, net.ErrClosed):
			return nil
		case errors.Is(err, unix.EMFILE), errors.Is(err, unix.ENFILE):
			// File descriptors have run out. Keep serving, so that the existing logins survive.
			s.Log.Warn("cannot accept a login connection", "err", err)
			time.Sleep(time.Second)
			continue
		case err != nil:
			return err
		}
		go func() {
			defer c.Close()
			if !s.mayAsk(c) {
				s.Log.Warn("rejected a login request from a process other than luci")
				return
			}
			s.session(c, checks)
		}()
	}
}

func (s *Server) mayAsk(c *net.UnixConn) bool {
	raw, err := c.SyscallConn()
	if err != nil {
		return false
	}
	var cred *unix.Ucred
	if e := raw.Control(func(fd uintptr) { cred, err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED) }); e != nil || err != nil {
		return false
	}
	return cred.Uid == 0 || cred.Uid == s.Client
}

// session handles one login, from the password check until c is closed.
func (s *Server) session(c *net.UnixConn, checks chan struct{}) {
	c.SetDeadline(time.Now().Add(firstMessageTimeout))
	buf := make([]byte, maxMessage)
	n, err := c.Read(buf)
	var a attempt
	if err != nil || json.Unmarshal(buf[:n], &a) != nil {
		return
	}
	clear(buf)
	select {
	case checks <- struct{}{}:
	default:
		send(c, answer{Error: "too many logins are in progress; try again later"}, nil)
		return
	}
	who, err := s.check(a)
	<-checks
	c.SetDeadline(time.Now().Add(Lifetime))
	if err != nil {
		s.Log.Warn("login refused", "user", a.User, "address", a.Address, "err", err)
		send(c, answer{Error: ErrRefused.Error(), Expired: errors.Is(err, ErrExpired)}, nil)
		return
	}
	s.Log.Info("login", "user", who.name, "address", a.Address)
	if send(c, answer{User: who.name}, nil) != nil {
		return
	}
	for {
		if n, err := c.Read(buf); err != nil || n == 0 {
			s.Log.Info("logout", "user", who.name, "address", a.Address)
			return
		}
		fd, err := who.connect(s.Cmand)
		if err != nil {
			err = send(c, answer{Error: err.Error()}, nil)
		} else {
			err = send(c, answer{}, unix.UnixRights(fd))
			unix.Close(fd)
		}
		if err != nil {
			return
		}
	}
}

func send(c *net.UnixConn, a answer, rights []byte) error {
	text, err := json.Marshal(a)
	if err == nil {
		_, _, err = c.WriteMsgUnix(text, rights, nil)
	}
	return err
}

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
func (s *Server) check(a attempt) (*identity, error) {
	if a.User == "" || strings.ContainsRune(a.User+a.Password+a.Code, 0) { // C would truncate the string at a NUL
		return nil, errors.New("empty or invalid user name")
	}
	respond := a.conversation()
	var t *pam.Transaction
	var err error
	if s.ConfDir != "" {
		t, err = pam.StartConfDir(s.Service, a.User, pam.ConversationFunc(respond), s.ConfDir)
	} else {
		t, err = pam.StartFunc(s.Service, a.User, respond)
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
	name   string
	uid    int
	gid    int
	groups []uint32 // primary and supplementary groups
}

func identify(name string) (*identity, error) {
	u, err := user.Lookup(name)
	if err != nil {
		return nil, err
	}
	who := &identity{name: u.Username}
	if who.uid, err = strconv.Atoi(u.Uid); err != nil {
		return nil, err
	}
	if who.gid, err = strconv.Atoi(u.Gid); err != nil {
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
		who.groups = append(who.groups, uint32(n))
	}
	return who, nil
}
