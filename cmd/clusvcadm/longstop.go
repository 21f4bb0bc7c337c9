package main

import (
	"context"
	"fmt"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/getopt"
)

// followStop prints the incident of a stop that outlasts its timeout, until the returned function is called. `text` is
// the caller's unfinished line, which a terminal gets again for the result. Like a hint, it needs stderr to be a terminal.
func (c *command) followStop(ctx context.Context, text, service string) (end func()) {
	if !getopt.IsTerminal(c.stderr) || c.compat.release != cluster.Release318 {
		return func() {}
	}
	shown := false
	return c.watch(ctx, func(ev wire.Event) {
		s := ev.Status.Service(service)
		if shown || !s.StopsSlowly() {
			return
		}
		shown = true
		c.hint("\n%s.", s.Incident.Describe(service))
		if getopt.IsTerminal(c.stdout) {
			fmt.Fprint(c.stdout, text)
		}
	})
}
