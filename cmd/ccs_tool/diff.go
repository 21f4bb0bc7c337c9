package main

import (
	"errors"
	"fmt"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/host/resource"
	"fangnetz/internal/model/conf"
)

// diff says what an update with a file would change, and what that does to the
// services. Its exit status is diff(1)'s.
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

// compare prints what doc would change.
func (c *command) compare(q options, doc *conf.Document) int {
	running, err := c.inForce(q.ctx)
	if err != nil {
		fmt.Fprintln(c.stderr, noAnswer(err))
		return 2
	}
	st, err := c.client.Status(q.ctx)
	if err != nil {
		fmt.Fprintln(c.stderr, noAnswer(err))
		return 2
	}
	config, _ := doc.Config()
	agents, _, _ := resource.Known(q.ctx, c.host.Resources) // without those of this host, if they cannot be read: check says so
	changes := resource.Diff(agents, running, doc)
	consequence := conf.Consequences(config, st)
	for _, change := range changes {
		if words := consequence(change); words != "" {
			fmt.Fprintf(c.stdout, "%s (%s)\n", change, words)
		} else {
			fmt.Fprintln(c.stdout, change)
		}
	}
	if len(changes) == 0 {
		return 0
	}
	if now, _ := running.Config(); config.Version <= now.Version {
		fmt.Fprintf(c.stderr, "ccs_tool: %s has config_version %d and the active version is %d; increase it before updating\n", doc.File(), config.Version, now.Version)
	}
	return 1
}

// noAnswer says why cmand did not answer.
func noAnswer(err error) string {
	if refusal, ok := errors.AsType[*wire.Refusal](err); ok {
		return "cmand refused the request: " + refusal.Message
	}
	return "Unable to connect to the CCS daemon: " + wire.SystemError(err)
}
