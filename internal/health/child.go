package health

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os/exec"
	"strings"
	"sync"
	"time"

	"fangnetz/internal/cluster"
	"fangnetz/internal/proc"
	"fangnetz/internal/readiness"
)

const (
	// maxChildren limits the processes of a Child, because one that waits for storage may survive SIGKILL.
	maxChildren = 4
	// childGrace is the time beyond a request's timeout after which the process counts as stuck.
	childGrace = 10 * time.Second
	// abandonAfter is how long a probe may hang before its process is replaced. The probe of a
	// mount that has been detached and mounted again never returns.
	abandonAfter = 2 * time.Minute
	// maxExamination limits the findings of cmand doctor, which are multicast, in bytes.
	maxExamination = 1 << 20
)

var (
	errReplaced = errors.New("the probe process was replaced")
	errStuck    = errors.New("the probe process does not respond")
)

// Child is the Prober that works in a long-lived child process, which calls [Local.Serve]. cmand itself
// must not open disk images: it would hang with the storage, or be killed by a forced unmount.
type Child struct {
	start func(ctx context.Context, stdout io.Writer, started func(stdin io.Writer)) error
	log   *slog.Logger

	mu      sync.Mutex
	current *process // nil: the next request starts one
	alive   int      // processes that have not exited
	lastID  uint64
}

// process is one run of the child.
type process struct {
	ctx      context.Context // ends with the reason why the process answers no more requests
	end      context.CancelCauseFunc
	requests chan request
	waiting  sync.Map // by request ID, the func that takes the response
}

// NewChild returns a Child that starts its process on demand.
func NewChild(command func() *exec.Cmd, log *slog.Logger) *Child {
	return &Child{log: log, start: func(ctx context.Context, stdout io.Writer, started func(io.Writer)) error {
		cmd, stderr := command(), proc.Head(500)
		cmd.Stdout, cmd.Stderr = stdout, stderr
		stdin, err := cmd.StdinPipe()
		if err != nil {
			return err
		}
		p, err := proc.Start(cmd)
		if err != nil {
			return err
		}
		started(stdin)
		if err = p.Wait(ctx); errors.Is(err, proc.ErrUnkillable) {
			err = p.Wait(context.Background())
		}
		return fmt.Errorf("%v: %s", err, strings.TrimSpace(stderr.String()))
	}}
}

// Check implements Prober.
func (c *Child) Check(ctx context.Context, req readiness.Request) (readiness.Report, error) {
	r, _, err := c.ask(ctx, request{Check: &req}, req.Timeout+childGrace)
	return r.Report, err
}

// Probe implements Prober.
func (c *Child) Probe(ctx context.Context, t readiness.Target, timeout time.Duration) (Result, error) {
	r, p, err := c.ask(ctx, request{Probe: &t, Timeout: timeout}, timeout+childGrace)
	c.mu.Lock()
	defer c.mu.Unlock()
	if r.Result.Outstanding >= abandonAfter && c.alive == 1 { // otherwise an earlier process has survived the same attempt
		p.end(errReplaced)
	}
	return r.Result, err
}

// Examine runs the checks of cmand doctor, and then ends the process.
func (c *Child) Examine(ctx context.Context) (cluster.Examination, error) {
	p, id, err := c.process()
	if err != nil {
		return cluster.Examination{}, err
	}
	defer p.end(errReplaced)
	r, err := p.ask(ctx, request{ID: id}, func() {})
	if size, _ := json.Marshal(r.Found); len(size) > maxExamination {
		return cluster.Examination{}, fmt.Errorf("the report exceeds %d bytes", maxExamination)
	}
	return r.Found, err
}

// ask sends a request, and kills the process if it has not answered within the limit. That says
// nothing about the storage, because the process answers even for a probe that hangs.
func (c *Child) ask(ctx context.Context, req request, limit time.Duration) (r response, p *process, err error) {
	for range 2 {
		if p, req.ID, err = c.process(); err != nil {
			break
		}
		end := p.end
		stuck := time.AfterFunc(limit, func() { end(errStuck) })
		if r, err = p.ask(ctx, req, func() { stuck.Stop() }); !errors.Is(err, errReplaced) {
			break
		}
	}
	return r, p, err
}

// process returns the running process or a new one, and an unused request ID.
func (c *Child) process() (*process, uint64, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.current != nil && c.current.ctx.Err() == nil:
	case c.alive >= maxChildren:
		return nil, 0, fmt.Errorf("%d earlier probe processes are blocked in the kernel", c.alive)
	default:
		c.current = &process{requests: make(chan request)}
		c.current.ctx, c.current.end = context.WithCancelCause(context.Background())
		c.alive++
		go c.run(c.current)
	}
	c.lastID++
	return c.current, c.lastID, nil
}

// run returns when the process has exited.
func (c *Child) run(p *process) {
	responses, stdout := io.Pipe()
	go p.read(responses)
	context.AfterFunc(p.ctx, func() {
		if cause := context.Cause(p.ctx); cause != errReplaced {
			c.log.Warn("the probe process has failed; the next probe restarts it", "err", cause)
		}
	})
	err := c.start(p.ctx, stdout, func(stdin io.Writer) { go p.write(stdin) })
	p.end(fmt.Errorf("the probe process ended: %v", err))
	stdout.Close()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.alive--
}

// ask calls answered when the response arrives, even if ctx has ended before.
func (p *process) ask(ctx context.Context, req request, answered func()) (response, error) {
	answer := make(chan response, 1)
	p.waiting.Store(req.ID, func(r response) { answered(); answer <- r })
	for send := p.requests; ; send = nil {
		select {
		case send <- req:
		case r := <-answer:
			if r.Error != "" {
				return r, errors.New(r.Error)
			}
			return r, nil
		case <-p.ctx.Done():
			return response{}, context.Cause(p.ctx)
		case <-ctx.Done():
			if send != nil { // the request was not sent
				answered()
				p.waiting.Delete(req.ID)
			}
			return response{}, context.Cause(ctx)
		}
	}
}

func (p *process) write(stdin io.Writer) {
	for requests := json.NewEncoder(stdin); ; {
		select {
		case req := <-p.requests:
			_ = requests.Encode(req) // run reports why the process has ended
		case <-p.ctx.Done():
			return
		}
	}
}

func (p *process) read(stdout io.ReadCloser) {
	defer stdout.Close()
	for responses := json.NewDecoder(stdout); ; {
		var r response
		if err := responses.Decode(&r); err != nil {
			p.end(fmt.Errorf("cannot read the probe process's response: %v", err))
			return
		}
		if answer, ok := p.waiting.LoadAndDelete(r.ID); ok {
			answer.(func(response))(r)
		}
	}
}
