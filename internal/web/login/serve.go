// Package login is the one part of luci that runs as root, apart from the web
// server: it has PAM look at names and passwords, and then connects to cmand as
// the user who logged in. The kernel tells cmand who that is, as it does for the
// commands; so luci has no rights of its own, and cmand need not trust it.
//
// A connection to its socket is a login: it lasts until it is closed, and for
// [Lifetime] at most.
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

// Lifetime is how long a login lasts at most.
const Lifetime = 12 * time.Hour

const (
	maxMessage = 8 << 10 // bytes
	// patience bounds what the web server has to send after it has connected.
	patience = 10 * time.Second
	// maxChecks is how many passwords are looked at at a time; PAM may wait for a
	// directory server that does not answer.
	maxChecks = 16
)

// attempt is the first message of a connection.
type attempt struct {
	User     string `json:"user"`
	Password string `json:"password"`
	Address  string `json:"address"` // of the browser, for PAM's log
}

// answer is the reply to each message; that to a request for a connection to
// cmand carries its descriptor.
type answer struct {
	User  string `json:"user,omitempty"` // as PAM calls the user
	Error string `json:"error,omitempty"`
}

// Server answers luci's web server.
type Server struct {
	Service string // PAM's, a file in /etc/pam.d
	ConfDir string // instead of /etc/pam.d; for tests
	Cmand   string // path of cmand's socket
	Client  uint32 // the user who may ask beside root
	Log     *slog.Logger
}

// Serve answers on l, a socket of type SOCK_SEQPACKET, until it is closed.
func (s *Server) Serve(l *net.UnixListener) error {
	checks := make(chan struct{}, maxChecks)
	for {
		c, err := l.AcceptUnix()
		switch {
		case errors.Is(err, net.ErrClosed):
			return nil
		case errors.Is(err, unix.EMFILE), errors.Is(err, unix.ENFILE): // users who are logged in stay so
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

// session is one login, from the password to the end of c.
func (s *Server) session(c *net.UnixConn, checks chan struct{}) {
	c.SetDeadline(time.Now().Add(patience))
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
		send(c, answer{Error: ErrRefused.Error()}, nil)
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

// check has PAM look at the password, and at whether the account may be used.
func (s *Server) check(a attempt) (*identity, error) {
	if a.User == "" || strings.ContainsRune(a.User+a.Password, 0) { // C would not see what follows
		return nil, errors.New("empty or invalid user name")
	}
	respond := func(style pam.Style, _ string) (string, error) {
		switch style {
		case pam.PromptEchoOff:
			return a.Password, nil
		case pam.PromptEchoOn:
			return a.User, nil
		}
		return "", nil
	}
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
	if err := t.AcctMgmt(pam.DisallowNullAuthtok | pam.Silent); err != nil {
		return nil, err
	}
	name, err := t.GetItem(pam.User) // a module may have changed it
	if err != nil {
		return nil, err
	}
	return identify(name)
}

// identity is what the kernel has to know of a user.
type identity struct {
	name   string
	uid    int
	gid    int
	groups []uint32 // all of them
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
