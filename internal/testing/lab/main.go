package lab

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Main is the main function of a command that runs a scenario in a lab. It parses the flags
// and runs play until it returns or a signal cancels it. It prints a failure to standard error
// and exits with status 1.
func Main(play func(ctx context.Context) error) {
	Enter()
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), unix.SIGINT, unix.SIGTERM)
	defer stop()
	if err := play(ctx); err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", filepath.Base(os.Args[0]), err)
		os.Exit(1)
	}
}

// End closes the lab after a run whose result was err. It removes the logs on success.
// Otherwise the returned error names their directory.
func (l *Lab) End(err error) error {
	if err = errors.Join(err, l.Close()); err != nil {
		return fmt.Errorf("%w (logs: %s)", err, l.Logs)
	}
	return l.RemoveLogs()
}
