package main

import (
	"errors"
	"fmt"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/host/resource"
	"fangnetz/internal/model/conf"
)

// diff prints what an update with a file would change, and the effect on the services. Its exit status
// follows diff(1).
func (c *command) diff(q options) int {
	file := q.file()
	text, err := c.read(file)
	if err != nil {
		c.fail(short(fmt.Sprintf("cannot read %s: %s", file, wire.SystemError(err))))
		return 2
	}
	doc, err := conf.Parse(file, text)
	if err != nil {
		findings(c.stderr, err.(conf.Faults))
		return 2
	}
	return c.compare(q, doc)
}

// compare prints how doc differs from the active configuration, and returns a diff(1) exit status.
func (c *command) compare(q options, doc *conf.Document) int {
	running, err := c.activeConfig(q.ctx)
	if err != nil {
		fmt.Fprintln(c.stderr, noAnswer(err))
		return 2
	}
	config, _ := doc.Config()
	// If this host's agents cannot be read, continue without them; ccs_tool check reports that error.
	agents, _, _ := resource.Known(q.ctx, c.host.Resources)
	changes := resource.Diff(agents, running, doc)
	if len(changes) == 0 {
		return 0
	}
	forecast, _ := c.client.Forecast(q.ctx, doc.Bytes()) // the lines say if there is none
	for _, line := range conf.Consequences(changes, forecast) {
		fmt.Fprintln(c.stdout, line)
	}
	if now, _ := running.Config(); config.Version <= now.Version {
		fmt.Fprintf(c.stderr, "ccs_tool: %s has config_version %d and the active version is %d; increase it before updating\n", doc.File(), config.Version, now.Version)
	}
	return 1
}

// noAnswer returns the message for a request to cmand that failed or was refused.
func noAnswer(err error) string {
	if refusal, ok := errors.AsType[*wire.Refusal](err); ok {
		return "cmand refused the request: " + refusal.Message
	}
	return "Unable to connect to the CCS daemon: " + wire.SystemError(err)
}
