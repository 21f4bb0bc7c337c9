package main

import (
	"context"
	"fmt"
	"io"
	"slices"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/getopt"
)

// check prints the problems in a file and whether the file can be activated. The checks cover the file itself
// and what the file requires of this host. If the user may read the active configuration, the file is also
// checked for compatibility with the active configuration.
func (c *command) check(q options) int {
	file := q.file()
	text, err := c.read(file)
	if err != nil {
		return c.fail(short(fmt.Sprintf("cannot read %s: %s", file, wire.SystemError(err))))
	}
	faults := permissions(file, text, c.host.Ask(q.ctx, c.client, file, text, q.has('v')))
	findings(c.stdout, faults)
	if !faults.Pushable() {
		fmt.Fprintf(c.stdout, "%s: has errors and cannot be applied\n", file)
		return 1
	}
	if q.has('t') && !c.try(q.ctx, file, text) {
		fmt.Fprintf(c.stdout, "%s: has failed its test\n", file)
		return 1
	}
	fmt.Fprintf(c.stdout, "%s: is valid\n", file)
	if !q.has('t') && file != c.conf {
		getopt.Hint(c.stderr, "Add --try to test changed fence devices and migration paths.")
	}
	return 0
}

// try has the members test what a configuration changes, as ccs --change does, and reports whether that works.
func (c *command) try(ctx context.Context, file string, text []byte) bool {
	tried, err := c.client.TryConfig(ctx, text)
	if err != nil {
		tried.Problems = []string{"cannot test the change: " + wire.SystemError(err)}
	}
	for _, problem := range tried.Problems {
		fmt.Fprintf(c.stdout, "%s: error: %s\n", file, problem)
	}
	for _, doubt := range tried.Unproven {
		fmt.Fprintf(c.stdout, "%s: warning: %s\n", file, doubt)
	}
	return len(tried.Problems) == 0
}

// findings prints one line per fault.
func findings(w io.Writer, faults conf.Faults) {
	for _, f := range faults {
		fmt.Fprintf(w, "%s: %s: %s\n", f.Position(), f.Severity, f.Message)
	}
}

// permissions adds warnings to faults if the wrong users can read or write the file, or the corosync key file
// that it names. cmand cannot check the file's mode, because it receives only the text.
func permissions(file string, text []byte, faults conf.Faults) conf.Faults {
	doc, err := conf.Parse(file, text)
	if err != nil || file == "-" {
		return faults
	}
	config, _ := doc.Config()
	var found conf.Faults
	for _, message := range config.Exposed(file, "") {
		if f := (conf.Fault{File: file, Severity: conf.Warning, Message: message}); !slices.Contains(faults, f) {
			found = append(found, f)
		}
	}
	return append(found, faults...)
}

// activeConfig returns the active configuration. It returns errors from the wire client unchanged.
func (c *command) activeConfig(ctx context.Context) (*conf.Document, error) {
	running, err := c.client.Config(ctx, 0)
	if err != nil {
		return nil, err
	}
	return conf.Parse("running", running.Text)
}
