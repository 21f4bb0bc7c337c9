package login

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// ErrRefused means that the user name, the password or the code is wrong, or that the account is disabled.
var ErrRefused = errors.New("incorrect user name or password")

// ErrExpired means that every factor is right, but that the password must be changed.
var ErrExpired = errors.New("the password has expired")

// ErrRevoked means that the account has been closed, or its password changed, since the login.
var ErrRevoked = errors.New("your account has changed; log in again")

// Session is the login of one user. Close ends it.
type Session struct {
	User string
	conn *net.UnixConn
	mu   sync.Mutex // serializes requests
	due  int        // number of outstanding answers, including those to requests that timed out
}

// Open asks the server at path to log a user in. address is the browser's address. Open returns [ErrRefused]
// or [ErrExpired] if PAM rejects the user.
func Open(ctx context.Context, path, user, password, code, address string) (*Session, error) {
	c, err := new(net.Dialer).DialContext(ctx, "unixpacket", path)
	if err != nil {
		return nil, fmt.Errorf("cannot connect to luci-login: %w", err)
	}
	s := &Session{conn: c.(*net.UnixConn)}
	text, err := json.Marshal(attempt{user, password, code, address})
	if err != nil {
		return nil, err
	}
	if len(text) > maxMessage {
		c.Close()
		return nil, ErrRefused
	}
	stop := context.AfterFunc(ctx, func() { c.SetDeadline(time.Unix(1, 0)) })
	a, _, err := s.ask(text)
	stop()
	switch {
	case err != nil:
	case a.Expired:
		err = ErrExpired
	case a.Error == ErrRefused.Error():
		err = ErrRefused
	case a.Error != "":
		err = errors.New(a.Error)
	default:
		s.User = a.User
		c.SetDeadline(time.Time{})
		return s, nil
	}
	c.Close()
	return nil, err
}

// Close logs the user out.
func (s *Session) Close() error { return s.conn.Close() }

// Check has the account and its groups checked again, and returns [ErrRevoked] if that ends the login. Later
// connections have the present groups.
func (s *Session) Check() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conn.SetDeadline(time.Now().Add(recheckTime + dialTime + time.Second))
	a, _, err := s.ask([]byte(checkRequest))
	if a.Revoked {
		return ErrRevoked
	}
	return err
}

// Dial connects to cmand as the user. It returns [ErrRevoked] if a check has ended the login.
func (s *Session) Dial(context.Context) (net.Conn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conn.SetDeadline(time.Now().Add(dialTime + time.Second))
	a, fd, err := s.ask([]byte("connect"))
	if err != nil {
		return nil, err
	}
	if a.Revoked {
		return nil, ErrRevoked
	}
	if fd < 0 {
		return nil, errors.New(a.Error)
	}
	f := os.NewFile(uintptr(fd), "cmand")
	defer f.Close()
	return net.FileConn(f)
}

// ask sends a message and reads its answer, skipping late answers to earlier messages. fd is -1 if the answer
// carries no descriptor.
func (s *Session) ask(text []byte) (a answer, fd int, err error) {
	if _, err = s.conn.Write(text); err != nil {
		return a, -1, unanswered(err)
	}
	s.due++
	for {
		if a, fd, err = s.read(); err != nil || s.due == 0 {
			return a, fd, err
		}
		if fd >= 0 {
			unix.Close(fd)
		}
	}
}

// read reads the next answer.
func (s *Session) read() (a answer, fd int, err error) {
	buf, control := make([]byte, maxMessage), make([]byte, unix.CmsgSpace(4))
	n, cn, _, _, err := s.conn.ReadMsgUnix(buf, control)
	if err == nil && n == 0 {
		err = syscall.ECONNRESET
	}
	if err != nil {
		return a, -1, unanswered(err)
	}
	s.due--
	fd = -1
	if messages, err := unix.ParseSocketControlMessage(control[:cn]); err == nil && len(messages) == 1 {
		if fds, err := unix.ParseUnixRights(&messages[0]); err == nil && len(fds) == 1 {
			fd = fds[0]
			unix.CloseOnExec(fd)
		}
	}
	return a, fd, json.Unmarshal(buf[:n], &a)
}

// unanswered wraps the error of a request that got no answer in a message for the user.
func unanswered(err error) error {
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return fmt.Errorf("luci-login is not responding; try again: %w", err)
	}
	return fmt.Errorf("the login session has ended; log out and log in again: %w", err)
}
