package main

import (
	"context"
	"errors"
	"io"
	"syscall"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

// restartTime is how long a waiting command allows for a restart of the local cmand.
const restartTime = time.Minute

// acrossRestarts sends a request whose repetition waits for the same result, and repeats it if cmand restarts
// before it replies. `stands` reports whether the cluster still pursues the request. Without that check, the
// repetition could undo what another administrator has asked for meanwhile.
func (c *command) acrossRestarts(ctx context.Context, send func() (wire.Answer, error), stands func(cluster.Status) bool) (wire.Answer, error) {
	for {
		answer, err := send()
		if err == nil || !c.cmandExited(ctx, err) {
			return answer, err
		}
		c.hint("Lost the connection to cmand; waiting for it to restart.")
		if st, ok := c.awaitManager(ctx); !ok || !stands(st) {
			return answer, err
		}
	}
}

// cmandExited reports whether a request has failed because cmand went away after it had accepted the connection.
func (c *command) cmandExited(ctx context.Context, err error) bool {
	if errors.Is(err, &wire.Refusal{Code: wire.Internal}) {
		_, err := c.status(ctx) // a stopping cmand refuses this too
		return err != nil
	}
	return errors.Is(err, syscall.ECONNRESET) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

// awaitManager waits until cmand has the cluster's state again.
func (c *command) awaitManager(ctx context.Context) (cluster.Status, bool) {
	ctx, cancel := context.WithTimeout(ctx, restartTime)
	defer cancel()
	for wait.Sleep(ctx, reconnectPause) == nil {
		if st, err := c.status(ctx); err == nil && st.Manager.Running && st.Manager.ServiceRefusal == cluster.Success {
			return st, true
		}
	}
	return cluster.Status{}, false
}
