package login

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net"
	"os"
	"os/exec"
	"time"

	"golang.org/x/sys/unix"

	"fangnetz/internal/sys/proc"
)

// PAM runs in a process of its own for each login. A module may crash or hang. It may also change the IDs of all threads,
// and the C library aborts if that fails in a thread that identity.dial has changed.

// checkTime is the timeout of that process. It ends earlier if the web server gives up.
const checkTime = 2 * time.Minute

// question is the checker's standard input.
type question struct {
	Service, ConfDir string
	Attempt          attempt
	Known            *identity // if set, the question is whether this user may stay logged in
}

// verdict is the checker's standard output.
type verdict struct {
	Who     *identity
	Error   string
	Expired bool
	Revoked bool
}

// checkApart has the checker decide an attempt that has arrived on c.
func (s *Server) checkApart(c *net.UnixConn, a attempt) (*identity, error) {
	ctx, cancel := context.WithTimeout(context.Background(), checkTime)
	defer cancel()
	c.SetDeadline(time.Time{})
	hungUp := make(chan struct{})
	go func() {
		defer close(hungUp)
		c.Read(make([]byte, 1)) // the web server sends nothing before the answer
		cancel()
	}()
	defer func() { c.SetReadDeadline(time.Unix(1, 0)); <-hungUp }()

	return s.runChecker(ctx, question{s.Service, s.ConfDir, a, nil})
}

// runChecker starts the checker, and returns its verdict.
func (s *Server) runChecker(ctx context.Context, q question) (*identity, error) {
	text, _ := json.Marshal(q) // strings and numbers cannot fail
	cmd, output := exec.Command(s.Checker[0], s.Checker[1:]...), proc.Head(1<<20)
	cmd.Stdout, cmd.Stderr, cmd.Env = output, os.Stderr, append(os.Environ(), "GOMAXPROCS=1")
	var v verdict
	switch err := cmp.Or(runTied(ctx, cmd, text), json.Unmarshal([]byte(output.Raw()), &v)); {
	case err != nil:
		return nil, errors.Join(errors.New("PAM has crashed or timed out"), err)
	case v.Expired:
		return nil, ErrExpired
	case v.Revoked:
		return nil, revocation(v.Error)
	case v.Who == nil:
		return nil, errors.New(v.Error)
	}
	return v.Who, nil
}

// Check is the main function of Server.Checker. Whatever a module prints goes to standard error.
func Check() error {
	unix.CloseOnExec(lifelineFD)
	var q question
	answer, err := unix.FcntlInt(os.Stdout.Fd(), unix.F_DUPFD_CLOEXEC, 3)
	if err := errors.Join(err, unix.Dup3(unix.Stderr, unix.Stdout, 0), json.NewDecoder(os.Stdin).Decode(&q)); err != nil {
		return err
	}
	check := q.check
	if q.Known != nil {
		check = q.recheck
	}
	who, err := check()
	v := verdict{Who: who}
	if err != nil {
		v = verdict{Error: err.Error(), Expired: errors.Is(err, ErrExpired), Revoked: errors.As(err, new(revocation))}
	}
	return json.NewEncoder(os.NewFile(uintptr(answer), "answer")).Encode(v)
}
