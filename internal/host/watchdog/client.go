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

// Client is cmand's connection to the watchdog process. If that process dies, the client starts a new one
// and sends it the last configuration.
type Client struct {
	o      ClientOptions
	feeds  chan time.Duration // time of the latest keepalive that has not been sent yet
	asks   chan ask
	cancel context.CancelFunc
	done   <-chan struct{} // closed when the client is closed
	wg     sync.WaitGroup

	link   *link   // nil while disconnected; Client.run owns this field and those below
	config *Config // last configuration; nil if this client does not control the process
	fed    *feed   // latest keepalive; nil before the first
	lost   bool    // the loss of the connection has been logged
}

// ClientOptions configures a Client.
type ClientOptions struct {
	Socket string // path of the watchdog process's socket
	// Path is the program that runs the watchdog process, and Args are its arguments, including argv[0].
	// If Path is empty, the client only connects to a process that is already running.
	Path string
	Args []string
	// Log and Warn report what the client does on its own, such as reconnecting.
	Log, Warn func(text string, args ...any)
}

// ask passes a Configure or Disarm call to the event loop (Client.run). A nil config means Disarm.
type ask struct {
	ctx    context.Context
	config *Config
	answer chan<- reply
}

type reply struct {
	armed Armed
	err   error
}

// link is one connection to the watchdog process.
type link struct {
	net.Conn
	answers chan answer // closed when the connection ends
}

const (
	// startTime is the timeout for restarting a watchdog process that died.
	startTime = 5 * time.Second
	// retryTime is the interval between attempts to reconnect.
	retryTime = time.Second
	// answerTime is the timeout for a reply. The process may have to open its device first.
	answerTime = 15 * time.Second
)

// Dial connects to the watchdog process, starting the process if necessary, and waits until the process
// accepts the connection or ctx ends. A process that Dial starts runs in its own session and inherits cmand's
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

// Configure sends the configuration, which names the managed VMs. It takes control of the watchdog process
// from any earlier client.
func (c *Client) Configure(ctx context.Context, config Config) (Armed, error) {
	if err := config.check(); err != nil {
		return Armed{}, err
	}
	return c.ask(ctx, &config)
}

// Feed sends a keepalive. The caller asserts either that this node is quorate and receives its own cluster
// messages, or that none of its VMs is running. Feed does not block.
func (c *Client) Feed() {
	at := monotonic()
	for {
		select {
		case c.feeds <- at:
			return
		default:
		}
		select {
		case <-c.feeds: // discard the older keepalive
		default:
		}
	}
}

// Disarm makes the watchdog process exit, unless its device cannot be stopped, and closes the client.
func (c *Client) Disarm(ctx context.Context) error {
	_, err := c.ask(ctx, nil)
	c.Close()
	return err
}

// Close closes the client. The watchdog process keeps running, and so does its timeout.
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

// run is the client's event loop. It owns the connection.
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
				c.send(request{Version: protocol, Feed: c.fed})
			}
		case a, ok := <-answers:
			// No request is pending, so this is either an error message or a disconnect.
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

// serve executes a Configure or Disarm call.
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

// request sends config, or a disarm request if config is nil, and waits for the reply.
func (c *Client) request(ctx context.Context, config *Config) (Armed, error) {
	r := request{Version: protocol, Configure: config, Feed: c.fed, SentAt: monotonic()}
	if config == nil {
		r = request{Version: protocol, Disarm: &struct{}{}}
	}
	if err := c.send(r); err != nil {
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

// send sends a request. It drops the connection if the write fails or blocks for a second.
func (c *Client) send(r request) error {
	err := c.link.SetWriteDeadline(time.Now().Add(time.Second))
	if err == nil {
		err = send(c.link, r)
	}
	if err != nil {
		c.drop(err)
	}
	return err
}

// refused drops the connection after an error reply. If another client has taken over, this client gives
// up control of the watchdog process.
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

// restore reconnects and sends the last configuration again, if this client controls the process.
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

// connect dials until a watchdog process accepts or ctx ends. If nothing listens, it starts the process.
// If the new process exits, it starts another, because an old one may still be shutting down.
func connect(ctx context.Context, o ClientOptions) (*link, error) {
	var child chan error // receives the exit status of the started process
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

// receive forwards the process's replies to l.answers.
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
		default: // the channel is full, so drop this unsolicited message
		}
	}
}

// spawn starts the watchdog process and returns a channel for its exit status. The process outlives its
// parent: a signal to cmand's terminal or process group does not reach it.
func spawn(o ClientOptions) (chan error, error) {
	cmd := &exec.Cmd{Path: o.Path, Args: o.Args, Dir: "/"}
	cmd.Stdout, cmd.Stderr = os.Stderr, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("cannot start the watchdog process: %w", err)
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }() // the goroutine runs until the process exits
	return ended, nil
}
