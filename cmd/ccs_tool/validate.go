package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"fangnetz/internal/admin/confcheck"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/getopt"
)

const validateLetters = "t:hVnC:f:l:rR:ovqu"

const validateUsage = `Usage: ccs_config_validate [options]

Options:
  -f <file>     Check this file
  -l <file>     Check this file, as cman would load it
  -r            Check the running configuration
  -C <loader>   Load the configuration in another way than xmlconfig
  -R <version>  The configuration must have a higher version
  -t <file>     Name of the temporary file
  -o            Overwrite the temporary file
  -n            Keep the temporary file
  -u            Do not refresh the schema
  -v            Print what is done, and warnings
  -q            Print nothing but what is wrong
  -h            Print this usage and exit
  -V            Print version information and exit
`

// Exit statuses of ccs_config_validate (docs/dev/rhcs/ccs_tool.md, "ccs_config_validate").
const (
	illFormed = 1
	invalid   = 3
	noVersion = 253
	oldFile   = 254
	unable    = 255
)

// notValid is a validation failure with its exit status and its message (words), which may be empty.
type notValid struct {
	status int
	text   string
}

func (n *notValid) Error() string { return n.text }

// validation is one run of ccs_config_validate.
type validation struct {
	c              *command
	given          map[byte]string
	verbose, quiet bool
}

// validate implements ccs_config_validate. It checks a configuration with the options and messages of
// that RHCS script.
func (c *command) validate(ctx context.Context, args []string) int {
	v := &validation{c: c, given: map[byte]string{}}
	for opt, err := range getopt.Parse(args, validateLetters) {
		if err != nil {
			fmt.Fprintf(c.stderr, "ccs_config_validate: %v\n%s", err, validateUsage)
			return unable
		}
		switch opt.Letter {
		case 0:
			continue // RHCS ignored operands
		case 'h':
			io.WriteString(c.stdout, validateUsage)
			return 0
		case 'V':
			fmt.Fprintf(c.stdout, "ccs_config_validate version %s\n", version)
			return 0
		}
		if others := v.clash(opt.Letter); others != "" {
			fmt.Fprintf(c.stderr, "Error: invalid options. -%c can not be set together with %s\n", opt.Letter, others)
			return unable
		}
		v.given[opt.Letter] = opt.Arg
	}
	v.verbose, v.quiet = v.has('v'), v.has('q')
	err := v.run(ctx)
	if n, ok := errors.AsType[*notValid](err); ok {
		if n.text != "" {
			fmt.Fprintln(c.stderr, n.text)
		}
		return n.status
	}
	return 0
}

func (v *validation) has(letter byte) bool {
	_, ok := v.given[letter]
	return ok
}

// clash returns the list of options that conflict with letter if one of them was already given, and ""
// otherwise.
func (v *validation) clash(letter byte) string {
	exclude := map[byte]string{'C': "lrf", 'l': "rCf", 'f': "rCl", 'r': "lCf", 'v': "q", 'q': "v"}[letter]
	for _, other := range []byte(exclude) {
		if v.has(other) {
			return "-" + strings.Join(strings.Split(exclude, ""), " or -")
		}
	}
	return ""
}

func (v *validation) report(format string, args ...any) {
	if v.verbose {
		fmt.Fprintf(v.c.stdout, format+"\n", args...)
	}
}

func (v *validation) run(ctx context.Context) error {
	temp, err := v.temporary()
	if err != nil {
		return err
	}
	defer temp.Close()
	if !v.has('n') {
		defer os.Remove(temp.Name())
	}
	text, err := v.load(ctx)
	if errors.Is(err, conf.ErrTooLarge) {
		return &notValid{unable, "Unable to get the configuration: " + err.Error()}
	}
	if err != nil {
		fmt.Fprintln(v.c.stdout)
		return &notValid{unable, "Unable to get the configuration"}
	}
	if _, err := temp.Write(text); err != nil {
		return &notValid{unable, "Unable to create temporary file"}
	}
	v.report("Configuration stored in temporary file")
	if !v.has('u') {
		// This message exists only for compatibility. The schema is built in and needs no update.
		v.report("Updating relaxng schema")
	}
	v.report("Validating..")
	err = v.judge(ctx, text)
	v.report("Validation completed")
	return err
}

// temporary creates the file that the configuration is copied to.
func (v *validation) temporary() (*os.File, error) {
	path, given := v.given['t']
	if !given {
		f, err := os.CreateTemp("", "ccs_config_validate.")
		if err != nil {
			return nil, &notValid{unable, "Unable to create temporary file"}
		}
		v.report("Creating temporary file: %s", f.Name())
		return f, nil
	}
	// Use O_EXCL, because another user could create a symlink at path at any time.
	existing := os.O_EXCL
	if v.has('o') {
		existing = os.O_TRUNC
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|existing, 0o600)
	if errors.Is(err, os.ErrExist) {
		return nil, &notValid{unable, fmt.Sprintf("Selected temporary file %s already exists\nUse -o to force overwrite (dangerous)", path)}
	}
	v.report("Creating temporary file: %s", path)
	if err != nil {
		return nil, &notValid{unable, "Unable to create temporary file"}
	}
	return f, nil
}

// load reads the configuration to validate.
func (v *validation) load(ctx context.Context) ([]byte, error) {
	if file, ok := v.given['f']; ok {
		return conf.ReadFile(file)
	}
	if v.has('r') {
		running, err := v.c.client.Config(ctx, 0)
		return running.Text, err
	}
	loader, ok := v.given['C']
	if !ok {
		loader = "xmlconfig"
	}
	v.report("Config interface set to: %s", loader)
	if loader != "xmlconfig" {
		return nil, fmt.Errorf("unknown configuration loader %q", loader)
	}
	file, ok := v.given['l']
	if !ok {
		file = v.c.conf
	}
	return conf.ReadFile(file)
}

// judge prints the problems in a configuration, and compares its version with the argument of -R.
func (v *validation) judge(ctx context.Context, text []byte) error {
	const file = "tempfile"
	draft, err := conf.Edit(file, text)
	if err != nil {
		fmt.Fprintf(v.c.stdout, "%sConfiguration fails to validate\n", conf.Complaints(file, text, err))
		return &notValid{status: illFormed}
	}
	if err := v.newer(draft.Root()); err != nil {
		return err
	}
	doc, err := conf.Parse(file, text)
	if err != nil {
		findings(v.c.stdout, err.(conf.Faults))
		fmt.Fprintln(v.c.stdout, "Configuration fails to validate")
		return &notValid{status: invalid}
	}
	faults, _ := confcheck.Remote.Check(ctx, confcheck.Proposal{Next: doc})
	if !faults.Pushable() {
		// Check again with the active configuration, because a fault that is already in the active
		// configuration may be tolerated. Without a running cluster, no such exception applies.
		if active, err := v.c.activeConfig(ctx); err == nil {
			faults, _ = confcheck.Remote.Check(ctx, confcheck.Proposal{Next: doc, Active: active})
		}
	}
	faults.Sort()
	for _, f := range faults {
		if f.Severity <= conf.Unpushable || v.verbose {
			findings(v.c.stdout, conf.Faults{f})
		}
	}
	if !faults.Pushable() {
		fmt.Fprintln(v.c.stdout, "Configuration fails to validate")
		return &notValid{status: invalid}
	}
	if !v.quiet {
		fmt.Fprintln(v.c.stdout, "Configuration validates")
	}
	return nil
}

// newer returns an error if -R is given and config_version is not greater than its argument.
func (v *validation) newer(root conf.Element) error {
	old := conf.Atoi(v.given['R'])
	if old == 0 {
		return nil
	}
	loud := func(text string) string {
		if v.quiet {
			return ""
		}
		return text
	}
	text, ok := root.Attr("config_version")
	if !ok || strings.Trim(text, "0123456789") != "" || text == "" {
		return &notValid{noVersion, loud("Error: Unable to determine new config version!")}
	}
	v.report("Old version: %d New version: %s", old, text)
	if conf.Atoi(text) <= old {
		return &notValid{oldFile, loud("Error: Configuration version is older than running config!")}
	}
	return nil
}
