package watchdog

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Client is cmand's end. When the process dies it starts another one, and
// configures it as the last.
type Client struct {
	o      ClientOptions
	feeds  chan time.Duration // the latest, if it has not been sent
	asks   chan ask
	cancel context.CancelFunc
	done   <-chan struct{} // closed when it is of no use any more
	wg     sync.WaitGroup

	link   *link   // run's, as all below; nil: none
	config *Config // nil: none yet
	fed    *feed   // latest; nil: none yet
	lost   bool    // that there is no process has been said
}

// ClientOptions says how a Client works.
type ClientOptions struct {
	Socket string // of the process
	// Path is the program that starts it, Args are its arguments from its name
	// on. Without a Path only a running process is spoken to.
	Path string
	Args []string
	// Log and Warn get what the client did without being asked.
	Log, Warn func(text string, args ...any)
}

// ask is a Configure, or a Disarm when config is nil.
type ask struct {
	ctx    context.Context
	config *Config
	answer chan<- reply
}

type reply struct {
	armed Armed
	err   error
}

// link is one connection.
type link struct {
	net.Conn
	answers chan answer // closed when it has ended
}

const (
	// startTime bounds the start of a process that died.
	startTime = 5 * time.Second
	// retryTime is how often that is tried.
	retryTime = time.Second
	// answerTime bounds what a process may take to open its device.
	answerTime = 15 * time.Second
)

// Dial finds the process, or starts it; then it waits until it answers, or ctx
// ends. A process that cmand starts is in a session of its own and has cmand's
// standard error and environment.
func Dial(ctx context.Context, o ClientOptions) (*Client, error) {
	l, err := connect(ctx, o)
	if err != nil {
		return nil, err
	}
	inner, cancel := context.WithCancel(context.Background())
	c := &Client{o: o, feeds: make(chan time.Duration, 1), asks: make(chan ask), cancel: cancel, done: inner.Done(), link: l}
	c.wg.Go(func() { c.run(inner) })
	return c, nil
}

// Configure names the managed VMs. It takes the process over from an earlier
// client.
func (c *Client) Configure(ctx context.Context, config Config) (Armed, error) {
	if err := config.check(); err != nil {
		return Armed{}, err
	}
	return c.ask(ctx, &config)
}

// Feed says that this node is quorate and hears itself now, or that none of its
// machines runs. It does not wait.
func (c *Client) Feed() {
	at := monotonic()
	for {
		select {
		case c.feeds <- at:
			return
		default:
		}
		select {
		case <-c.feeds: // older
		default:
		}
	}
}

// Disarm ends the process, and the client.
func (c *Client) Disarm(ctx context.Context) error {
	_, err := c.ask(ctx, nil)
	c.Close()
	return err
}

// Close leaves the process running: its time-out continues.
func (c *Client) Close() {
	c.cancel()
	c.wg.Wait()
}

func (c *Client) ask(ctx context.Context, config *Config) (Armed, error) {
	answer := make(chan reply, 1)
	select {
	case c.asks <- ask{ctx, config, answer}:
	case <-ctx.Done():
		return Armed{}, context.Cause(ctx)
	case <-c.done:
		return Armed{}, errors.New("this cmand no longer controls the watchdog process")
	}
	select {
	case r := <-answer:
		return r.armed, r.err
	case <-ctx.Done():
		return Armed{}, context.Cause(ctx)
	}
}

// run owns the connection.
func (c *Client) run(ctx context.Context) {
	defer func() {
		if c.link != nil {
			c.link.Close()
		}
	}()
	retry := time.NewTicker(retryTime)
	defer retry.Stop()
	for {
		var answers chan answer
		retries := retry.C
		if c.link != nil {
			answers, retries = c.link.answers, nil
		}
		select {
		case <-ctx.Done():
			return
		case a := <-c.asks:
			c.serve(ctx, a)
		case at := <-c.feeds:
			c.fed = &feed{at}
			if c.link != nil {
				c.say(request{Version: protocol, Feed: c.fed})
			}
		case a, ok := <-answers: // nothing was asked
			if !ok {
				a.Error = "connection closed"
			}
			c.refused(a)
			c.restore(ctx)
		case <-retries:
			c.restore(ctx)
		}
	}
}

// serve does what the user of the client asked for.
func (c *Client) serve(ctx context.Context, a ask) {
	if a.config != nil {
		c.config = a.config
	}
	var r reply
	if c.link == nil {
		r.err = c.reconnect(ctx)
	}
	if r.err == nil {
		r.armed, r.err = c.request(a.ctx, a.config)
	}
	if r.err == nil {
		c.lost = false
	}
	if a.config == nil && r.err == nil {
		c.link.Close()
		c.link, c.config = nil, nil
	}
	a.answer <- r
}

// request asks the process, and waits for its answer.
func (c *Client) request(ctx context.Context, config *Config) (Armed, error) {
	r := request{Version: protocol, Configure: config, Feed: c.fed, Said: monotonic()}
	if config == nil {
		r = request{Version: protocol, Disarm: &struct{}{}}
	}
	if err := c.say(r); err != nil {
		return Armed{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	select {
	case a, ok := <-c.link.answers:
		switch {
		case !ok:
			a.Error = "connection closed"
		case a.Error == "" && a.Armed != nil:
			return *a.Armed, nil
		case a.Error == "" && config == nil:
			return Armed{}, nil
		case a.Error == "":
			a.Error = "unexpected reply"
		}
		c.refused(a)
		return Armed{}, fmt.Errorf("the watchdog process: %s", a.Error)
	case <-ctx.Done():
		err := errors.New("no reply")
		c.drop(err)
		return Armed{}, fmt.Errorf("the watchdog process: %w", err)
	}
}

// say sends a message. Whoever reads so slowly that it would have to wait is
// given up.
func (c *Client) say(r request) error {
	err := c.link.SetWriteDeadline(time.Now().Add(time.Second))
	if err == nil {
		err = send(c.link, r)
	}
	if err != nil {
		c.drop(err)
	}
	return err
}

// refused gives the connection up; the process goes to the other client if that
// is why.
func (c *Client) refused(a answer) {
	c.drop(errors.New(a.Error))
	if a.Superseded {
		c.config = nil
	}
}

func (c *Client) drop(err error) {
	c.link.Close()
	c.link = nil
	if !c.lost {
		c.lost = true
		c.o.Warn("lost the connection to the watchdog process", "err", err)
	}
}

// restore configures the process as before, if this client owns it.
func (c *Client) restore(ctx context.Context) {
	if c.config == nil {
		return
	}
	err := c.reconnect(ctx)
	if err == nil {
		_, err = c.request(ctx, c.config)
	}
	if err == nil {
		c.lost = false
		c.o.Log("reconnected to the watchdog process")
	}
}

func (c *Client) reconnect(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTime)
	defer cancel()
	l, err := connect(ctx, c.o)
	if err == nil {
		c.link = l
	}
	return err
}

// connect dials until a process answers or ctx ends. Where none listens it
// starts the process; if that fails it tries again, for an old one may just be
// ending.
func connect(ctx context.Context, o ClientOptions) (*link, error) {
	var child chan error // sends how it ended
	var ended error
	for {
		conn, err := net.Dial("unix", o.Socket)
		if err == nil {
			l := &link{conn, make(chan answer, 1)}
			go l.receive()
			return l, nil
		}
		if !errors.Is(err, unix.ECONNREFUSED) && !errors.Is(err, unix.ENOENT) || o.Path == "" {
			return nil, fmt.Errorf("cannot reach the watchdog process: %w", err)
		}
		if child == nil {
			if child, err = spawn(o); err != nil {
				return nil, err
			}
		}
		wait := 20 * time.Millisecond
		select {
		case ended = <-child:
			child, wait = nil, 200*time.Millisecond
		default:
		}
		select {
		case <-ctx.Done():
			return nil, fmt.Errorf("cannot start the watchdog process: %w", errors.Join(context.Cause(ctx), ended))
		case <-time.After(wait):
		}
	}
}

// receive passes on what the process says.
func (l *link) receive() {
	defer close(l.answers)
	in := lines(l)
	for {
		var a answer
		if err := next(in, &a); err != nil {
			return
		}
		select {
		case l.answers <- a:
		default: // not an answer to a request
		}
	}
}

// spawn starts the process. It outlives its parent: a signal to cmand's
// terminal or process group does not reach it.
func spawn(o ClientOptions) (chan error, error) {
	cmd := &exec.Cmd{Path: o.Path, Args: o.Args, Dir: "/"}
	cmd.Stdout, cmd.Stderr = os.Stderr, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("cannot start the watchdog process: %w", err)
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }() // for as long as it lives
	return ended, nil
}
