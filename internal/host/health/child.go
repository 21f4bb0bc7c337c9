package health

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/rpc"
	"net/rpc/jsonrpc"
	"os/exec"
	"strings"
	"sync"
	"time"

	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/proc"
)

const (
	// maxChildren limits the live processes of a Child. Replaced processes can accumulate, because one that
	// is blocked on storage may survive SIGKILL.
	maxChildren = 4
	// childGrace is the time beyond a request's timeout after which the process counts as stuck.
	childGrace = 10 * time.Second
	// abandonAfter is how long a probe may hang before its process is replaced. The probe of a
	// mount that has been detached and mounted again never returns.
	abandonAfter = 2 * time.Minute
	// maxExamination is the maximum size in bytes of the findings of cmand doctor, which are multicast.
	maxExamination = 1 << 20
)

var (
	errReplaced = errors.New("the probe process was replaced")
	errStuck    = errors.New("the probe process does not respond")
)

// Child is the Prober that works in a long-lived child process, which calls [Local.Serve]. cmand itself
// must not open disk images: it would hang with the storage, or be killed by a forced unmount.
type Child struct {
	run func(ctx context.Context, stdin io.Reader, stdout io.Writer) error // returns when the process has exited
	log *slog.Logger

	mu      sync.Mutex
	current *process // if nil, the next request starts a process
	alive   int      // processes that have not exited
}

// process is one child process, from its start to its exit.
type process struct {
	ctx    context.Context // canceled when the process stops answering requests; the cause gives the reason
	end    context.CancelCauseFunc
	client *rpc.Client
}

// NewChild returns a Child that starts its process on demand.
func NewChild(command func() *exec.Cmd, log *slog.Logger) *Child {
	return &Child{log: log, run: func(ctx context.Context, requests io.Reader, responses io.Writer) error {
		cmd, stderr := command(), proc.Head(500)
		cmd.Stdout, cmd.Stderr = responses, stderr
		stdin, err := cmd.StdinPipe()
		if err != nil {
			return err
		}
		p, err := proc.Start(cmd)
		if err != nil {
			return err
		}
		// Copy the requests here. If they were passed as cmd.Stdin, Wait would block until the next
		// request.
		go io.Copy(stdin, requests)
		if err = p.Wait(ctx); errors.Is(err, proc.ErrUnkillable) {
			err = p.Wait(context.Background())
		}
		return fmt.Errorf("%v: %s", err, strings.TrimSpace(stderr.String()))
	}}
}

// Check implements Prober.
func (c *Child) Check(ctx context.Context, req readiness.Request) (readiness.Report, error) {
	return call[readiness.Report](ctx, c, "Check", req, req.Timeout)
}

// Probe implements Prober.
func (c *Child) Probe(ctx context.Context, t readiness.Target, timeout time.Duration) (Result, error) {
	result, err := call[Result](ctx, c, "Probe", probeArgs{t, timeout}, timeout)
	c.mu.Lock()
	defer c.mu.Unlock()
	if result.Outstanding >= abandonAfter && c.alive == 1 {
		// Replace the process only if it is the only live one. Otherwise an earlier process has survived
		// being killed, so another attempt would not help.
		c.current.end(errReplaced)
	}
	return result, err
}

// Examine runs the checks of cmand doctor until they finish or ctx is canceled, and then kills the
// process.
func (c *Child) Examine(ctx context.Context) (cluster.Examination, error) {
	p, err := c.process()
	if err != nil {
		return cluster.Examination{}, err
	}
	defer p.end(errReplaced)
	found, err := call[cluster.Examination](ctx, c, "Examine", struct{}{}, time.Hour)
	if text, _ := json.Marshal(found); len(text) > maxExamination {
		return cluster.Examination{}, fmt.Errorf("the report exceeds %d bytes", maxExamination)
	}
	return found, err
}

// call sends a request, and kills the process if it does not answer in time. Such a timeout does not
// imply a storage fault, because a working process answers even if a probe hangs.
func call[T any](ctx context.Context, c *Child, method string, args any, timeout time.Duration) (none T, _ error) {
	p, err := c.process()
	if err != nil {
		return none, err
	}
	var reply T
	done := make(chan error, 1)
	go func() { done <- p.client.Call("Local."+method, args, &reply) }()
	select {
	case err = <-done:
		if _, refused := err.(rpc.ServerError); err == nil || refused {
			return reply, err
		}
		p.end(err) // the connection is broken
	case <-ctx.Done():
		return none, context.Cause(ctx)
	case <-time.After(timeout + childGrace):
		p.end(errStuck)
	case <-p.ctx.Done():
	}
	if err = context.Cause(p.ctx); err == errReplaced {
		return call[T](ctx, c, method, args, timeout)
	}
	return none, err
}

// process returns the running process or a new one.
func (c *Child) process() (*process, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.current != nil && c.current.ctx.Err() == nil {
		return c.current, nil
	}
	if c.alive >= maxChildren {
		return nil, fmt.Errorf("%d earlier probe processes are blocked in the kernel", c.alive)
	}
	stdin, requests := io.Pipe()
	responses, stdout := io.Pipe()
	p := &process{client: jsonrpc.NewClient(duplex{responses, requests})}
	p.ctx, p.end = context.WithCancelCause(context.Background())
	context.AfterFunc(p.ctx, func() {
		stdin.Close()
		stdout.Close()
		if cause := context.Cause(p.ctx); cause != errReplaced {
			c.log.Warn("the probe process has failed; the next probe restarts it", "err", cause)
		}
	})
	c.current, c.alive = p, c.alive+1
	go func() {
		p.end(fmt.Errorf("the probe process ended: %v", c.run(p.ctx, stdin, stdout)))
		c.mu.Lock()
		defer c.mu.Unlock()
		c.alive--
	}()
	return p, nil
}
