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

// ErrRefused says that the name or the password was wrong, or the account closed.
var ErrRefused = errors.New("incorrect user name or password")

// Session is a user who is logged in. Close ends it.
type Session struct {
	User string
	conn *net.UnixConn
	mu   sync.Mutex // one request at a time
	due  int        // answers to come: to the last request, and to those that were given up
}

// Open asks the server at path to log a user in who sits at address. The error is
// [ErrRefused] if PAM does not let the user in.
func Open(ctx context.Context, path, user, password, address string) (*Session, error) {
	c, err := new(net.Dialer).DialContext(ctx, "unixpacket", path)
	if err != nil {
		return nil, fmt.Errorf("cannot connect to luci-login: %w", err)
	}
	s := &Session{conn: c.(*net.UnixConn)}
	text, err := json.Marshal(attempt{user, password, address})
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

// Dial connects to cmand as the user.
func (s *Session) Dial(context.Context) (net.Conn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conn.SetDeadline(time.Now().Add(dialTime + time.Second))
	a, fd, err := s.ask([]byte("connect"))
	if err != nil {
		return nil, err
	}
	if fd < 0 {
		return nil, errors.New(a.Error)
	}
	f := os.NewFile(uintptr(fd), "cmand")
	defer f.Close()
	return net.FileConn(f)
}

// ask sends a message and reads its answer, past those to earlier ones that came too late;
// fd is -1 when that carries none.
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

// unanswered is the error of a request that got no answer.
func unanswered(err error) error {
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return fmt.Errorf("luci-login is not responding; try again: %w", err)
	}
	return fmt.Errorf("the login session has ended; log out and log in again: %w", err)
}
