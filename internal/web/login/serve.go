// Package login is the only part of luci that runs as root, in a process separate from the web server. It
// checks user names and passwords with PAM, and then connects to cmand as the user who logged in. The kernel
// reports that user to cmand, as it does for the command-line tools. luci therefore has no privileges of its
// own, and cmand need not trust luci.
//
// Each connection to the login process's socket is one login. The login lasts until the connection is closed,
// but no longer than [Lifetime], and only while the account stays valid.
package login

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"time"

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

// checkRequest is the message that has the account checked at once.
const checkRequest = "check"

// answer is the reply to each message. Every message after the first, except checkRequest, requests a connection to
// cmand. Its reply passes that connection's file descriptor (SCM_RIGHTS).
type answer struct {
	User  string `json:"user,omitempty"` // the user name according to PAM
	Error string `json:"error,omitempty"`
	// Expired is set if every factor was right, but the password must be changed.
	Expired bool `json:"expired,omitempty"`
	// Revoked is set if the account is no longer valid.
	Revoked bool `json:"revoked,omitempty"`
}

// Server answers luci's web server.
type Server struct {
	Service  string // PAM service: the name of a file in /etc/pam.d
	ConfDir  string // directory to use instead of /etc/pam.d; set by tests
	Cmand    string // path of cmand's socket
	Client   uint32 // UID that may send requests, in addition to root
	Log      *slog.Logger
	Checker  []string      // the command that calls Check
	Interval time.Duration // to use instead of recheckInterval; set by tests
}

// Serve handles connections on l, a socket of type SOCK_SEQPACKET, until l is closed.
func (s *Server) Serve(l *net.UnixListener) error {
	checks, rechecks := make(chan struct{}, maxChecks), make(chan struct{}, maxRechecks)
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
			s.session(c, checks, rechecks)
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
func (s *Server) session(c *net.UnixConn, checks, rechecks chan struct{}) {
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
	who, err := s.checkApart(c, a)
	<-checks
	c.SetDeadline(time.Now().Add(Lifetime))
	if err != nil {
		s.Log.Warn("login refused", "user", a.User, "address", a.Address, "err", err)
		send(c, answer{Error: ErrRefused.Error(), Expired: errors.Is(err, ErrExpired)}, nil)
		return
	}
	s.Log.Info("login", "user", who.Name, "address", a.Address)
	if send(c, answer{User: who.Name}, nil) != nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	account := &standing{server: s, slots: rechecks, address: a.Address}
	account.who.Store(who)
	go account.follow(ctx)
	for {
		n, err := c.Read(buf)
		if err != nil || n == 0 {
			s.Log.Info("logout", "user", who.Name, "address", a.Address)
			return
		}
		if s.reply(ctx, c, account, string(buf[:n])) != nil {
			return
		}
	}
}

// reply answers a request of a user who is logged in.
func (s *Server) reply(ctx context.Context, c *net.UnixConn, account *standing, request string) error {
	if request == checkRequest {
		account.refresh(ctx)
	}
	who := account.who.Load()
	if who == nil || request == checkRequest {
		return send(c, answer{Revoked: who == nil}, nil)
	}
	fd, err := who.connect(s.Cmand)
	if err != nil {
		return send(c, answer{Error: err.Error()}, nil)
	}
	defer unix.Close(fd)
	return send(c, answer{}, unix.UnixRights(fd))
}

func send(c *net.UnixConn, a answer, rights []byte) error {
	text, err := json.Marshal(a)
	if err == nil {
		_, _, err = c.WriteMsgUnix(text, rights, nil)
	}
	return err
}
