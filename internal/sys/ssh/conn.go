package ssh

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"

	"fangnetz/internal/sys/proc"
	"fangnetz/internal/sys/wait"
)

const (
	keepaliveInterval = 5 * time.Second
	keepaliveTimeout  = 20 * time.Second // without a reply in this time, the connection is considered dead
)

// Conn is an SSH connection that closes itself when the remote host stops responding.
type Conn struct {
	*ssh.Client
	transport *batchConn
	redial    func() (*Conn, error) // logs in to the same host again
	shut      func() bool           // reports whether sshd prohibits socket forwarding; cached
	detour    string
}

// Detour returns the name at which the host was reached, if the requested one was unreachable, and otherwise "".
func (c *Conn) Detour() string { return c.detour }

// session opens a session and returns the connection that carries it. If sshd's MaxSessions is reached, it
// opens an extra connection, which is closed together with c.
func (c *Conn) session() (*ssh.Session, *Conn, error) {
	s, err := c.NewSession()
	if _, refused := errors.AsType[*ssh.OpenChannelError](err); !refused {
		return s, c, err
	}
	extra, err := c.redial()
	if err != nil {
		return nil, nil, err
	}
	go func() {
		c.Wait()
		extra.Close()
	}()
	s, err = extra.NewSession()
	return s, extra, err
}

// keepalive sends a request every interval and closes the connection if no reply arrives within timeout.
// All operations on the connection then fail.
func (c *Conn) keepalive(interval, timeout time.Duration) {
	gone := make(chan struct{})
	go func() {
		c.Wait()
		close(gone)
	}()
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		select {
		case <-gone:
			return
		case <-tick.C:
		}
		silent := time.AfterFunc(timeout, func() { c.Close() })
		_, _, err := c.SendRequest("keepalive@openssh.com", true, nil)
		silent.Stop()
		if err != nil {
			return
		}
	}
}

// Run runs a command through the remote login shell and waits for it. The error includes the command's
// stderr.
func (c *Conn) Run(ctx context.Context, command string) error {
	_, err := c.Output(ctx, command, "")
	return err
}

// Output is like Run, but passes stdin to the command and returns its stdout.
func (c *Conn) Output(ctx context.Context, command, stdin string) (string, error) {
	return wait.Call(ctx, func(ctx context.Context) (string, error) {
		s, _, err := c.session()
		if err != nil {
			return "", err
		}
		stop := context.AfterFunc(ctx, func() { s.Close() })
		defer stop()
		defer s.Close()
		var stdout, stderr bytes.Buffer
		s.Stdin, s.Stdout, s.Stderr = strings.NewReader(stdin), &stdout, &stderr
		if err = s.Run(command); err != nil && stderr.Len() > 0 {
			err = fmt.Errorf("%w: %s", err, strings.TrimSpace(proc.Plain(stderr.String())))
		}
		return stdout.String(), err
	})
}

// Quote quotes s as a single shell word.
func Quote(s string) string { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }

// scriptEscapes hides from the login shell what tcsh or fish would interpret even between single quotes.
var scriptEscapes = strings.NewReplacer("\n", `\0012`, "!", `\0041`, `\`, `\0134`, "'", `\0047`)

// Script returns a command that runs a script with sh, whatever the login shell is.
func Script(script string) string {
	if !strings.ContainsAny(script, "\n!") {
		return "sh -c " + Quote(script)
	}
	return `sh -c 'eval "shift; $(printf %b "$1")"' sh '` + scriptEscapes.Replace(script) + "'"
}
