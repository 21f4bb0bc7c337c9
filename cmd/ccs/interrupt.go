package main

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"syscall"
)

var errInterrupted = errors.New("the command was interrupted")

// holdSignals keeps a signal from killing ccs in the middle of a task, until release is called. An interrupt or a
// hangup cancels the returned context instead. A closed output pipe is ignored.
func holdSignals(ctx context.Context) (interruptible context.Context, release func()) {
	interruptible, stop := signal.NotifyContext(ctx, syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	pipe := make(chan os.Signal, 1)
	signal.Notify(pipe, syscall.SIGPIPE)
	return interruptible, func() { signal.Stop(pipe); stop() }
}
