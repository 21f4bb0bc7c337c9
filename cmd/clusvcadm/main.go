// Clusvcadm enables, disables, relocates, migrates, freezes and locks services. See clusvcadm(8).
//
// Progress, results and the usage message go to stdout, which -q silences. Option errors (`clusvcadm: ...`)
// and the loss of the connection before a response are reported on stderr. If stderr is a terminal, the
// reason for a failure is also printed there.
//
// RHCS_COMPAT selects the RHEL release whose behavior is emulated (compat.go).
//
// The exit status is 0 on success or if the service is already running, and 1 if the request could not
// be made. Otherwise it is the cluster.Result code modulo 256, such as 255 for -1.
package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/getopt"
)

var version = "unknown" // set by the linker

// long lists the long options, which RHCS did not have.
var long = []string{"dry-run", "force", "drain:", "undrain:", "maintenance:", "rebalance", "sync:", "abort:", "console:",
	"reboot::", "cancel-reboot", "if-needed", "stop-vms", "no-wait", "hook-timeout:", "boot-timeout:",
	"hold:", "hold-timeout:", "move-disk:", "disk:", "to:", "bandwidth:", "reset:", "force-off:", "pause:", "resume:",
	"start:", "shutdown:", "stop:", "restart:", "relocate:", "migrate:", "enable:", "disable:", "freeze:", "unfreeze:"}

func main() { os.Exit(run(os.Args, os.Stdout, os.Stderr)) }

func run(args []string, stdout, stderr io.Writer) int {
	c := &command{stdout: getopt.Checked(stdout), stderr: stderr, client: wire.New(""), version: version,
		compat: compatOf(cluster.ReleaseOf(os.Getenv("RHCS_COMPAT"))), root: os.Geteuid() == 0, typed: getopt.Typed(stderr), timeout: 5 * time.Second}
	return getopt.Run(&help, args, c.stdout, stderr, c.run)
}

// command is one run of clusvcadm.
type command struct {
	stdout, stderr io.Writer
	client         *wire.Client
	version        string
	compat         compatMode
	root           bool
	typed          bool          // a person has typed the command at a shell
	timeout        time.Duration // timeout for requests that cmand can answer at once
}

// options is the parsed command line.
type options struct {
	verb     cluster.Verb
	service  string // the service name with its type, as in vm:web
	bare     bool   // the service name was given without a type
	worded   bool   // the action was given as one of wordOptions
	target   *string
	byDomain bool
	dryRun   bool
	force    bool
	reboot   rebootOptions
	// choosesTarget is set if a migration needs no target. In RHCS it did.
	choosesTarget bool
	// values holds the arguments of the options in valueOptions, and `command` the words after "--".
	values  map[string]string
	command []string
}

// valueOptions maps the options that belong to one action to that action.
var valueOptions = map[string]cluster.Verb{"hold-timeout": holdVerb, "disk": moveDiskVerb, "to": moveDiskVerb, "bandwidth": moveDiskVerb}

// number returns the value of such an option, or 0 if it was not given.
func (q options) number(option string, limit int, unit string) (int, error) {
	text, given := q.values[option]
	n, err := strconv.Atoi(text)
	if given && (err != nil || n < 1 || n > limit) {
		return 0, fmt.Errorf("invalid value %q for '--%s'; use 1 to %d %s", text, option, limit, unit)
	}
	return n, nil
}

// vm returns the service of an action that applies only to VMs, whose type may be omitted.
func (q options) vm() string {
	if strings.Contains(q.service, ":") {
		return q.service
	}
	return "vm:" + q.service
}

// whole reports whether the verb applies to a whole node instead of a service.
func (q options) whole() bool { return q.verb.Info().Scope == cluster.NodeScope }

// run processes the options from left to right. Some options take effect and exit immediately
// (docs/dev/rhcs/clusvcadm.md, "Parsing rules and refused combinations"). args[0] is the program's name.
func (c *command) run(ctx context.Context, args []string) int {
	if c.compat.rootOnly && !c.root {
		fmt.Fprintf(c.stderr, "%s must be run as the root user.\n", args[0])
		return 1
	}
	program := filepath.Base(args[0])
	if err := longOptionError(args[1:], c.compat.letters); err != nil {
		fmt.Fprintf(c.stderr, "%s: %v\n", args[0], err)
		return c.misused(program)
	}
	if cmp.Or(missingDash(args[1:]), findSlip(args[1:], c.compat.letters, c.agreesWithOwner(ctx))).Refused(c.stderr, program) {
		return 1
	}
	q := options{dryRun: dryRun(args[1:], c.compat.letters), values: map[string]string{}, command: commandOf(args)}
	var node *string // argument of --drain or --undrain
	for opt, err := range getopt.Parse(args[1:], c.compat.letters, long...) {
		if err != nil {
			fmt.Fprintf(c.stderr, "%s: %v\n", args[0], err)
			return c.misused(program)
		}
		if q.dryRun && (opt.Letter == 'l' || opt.Letter == 'u') {
			fmt.Fprintf(c.stderr, "Cannot use '--dry-run' with '-%c'\n", opt.Letter)
			return 1
		}
		switch opt.Long {
		case "maintenance":
			if q.verb = cluster.VerbOfOption("--maintenance " + opt.Arg); q.verb == "" {
				fmt.Fprintf(c.stderr, "Invalid value %q for '--maintenance'; use 'on' or 'off'\n", opt.Arg)
				return 1
			}
		case "drain", "undrain":
			q.verb, q.service, node = cluster.Verb(opt.Long), "", &opt.Arg
		case "reboot", "cancel-reboot":
			q.verb = cluster.Verb(opt.Long)
		case "force":
			q.force = true
		case "rebalance":
			q.verb = cluster.Rebalance
		case "hold-timeout", "disk", "to", "bandwidth":
			q.values[opt.Long] = opt.Arg
		case "sync", "abort", "console", "hold", "move-disk", "reset", "force-off", "pause", "resume":
			q.verb, q.service = cluster.Verb(opt.Long), opt.Arg
		}
		q.reboot.take(opt)
		switch opt = asLetter(opt); opt.Letter {
		case 'm', 'n':
			q.target = &opt.Arg
		case 'F':
			q.byDomain = true
		case 'q':
			c.stdout = io.Discard
		case 'v':
			fmt.Fprintln(c.stdout, c.version)
			return 0
		case 'l':
			return c.lock(ctx, cluster.Lock)
		case 'u':
			return c.lock(ctx, cluster.Unlock)
		case 'S':
			return c.showLock(ctx)
		case 'h', '?':
			return c.usage(program)
		}
		if verb := cluster.VerbOfOption("-" + string(opt.Letter)); verb != "" {
			q.worded = opt.Long != ""
			q.choosesTarget = q.worded || getopt.Attended(c.stderr)
			q.verb, q.service, q.bare = verb, fullName(opt.Arg), !strings.Contains(opt.Arg, ":")
		}
		if q.byDomain && q.target != nil {
			fmt.Fprintln(c.stderr, "Cannot use '-F' with '-n' or '-m'")
			return 1
		}
	}
	if q.verb == "" {
		return c.usage(program)
	}
	c.warnOfOperands(q, node)
	return c.dispatch(ctx, q, node)
}

// dispatch carries out the verb. node is the argument of --drain and --undrain.
func (c *command) dispatch(ctx context.Context, q options, node *string) int {
	if !q.dryRun {
		getopt.Changing(c.stdout)
	}
	for _, option := range slices.Sorted(maps.Keys(q.values)) {
		if valueOptions[option] != q.verb {
			fmt.Fprintf(c.stderr, "Cannot use '--%s' without '--%s'\n", option, valueOptions[option])
			return 1
		}
	}
	switch {
	case q.force && q.verb != cluster.MaintenanceOn:
		fmt.Fprintln(c.stderr, "Cannot use '--force' without '--maintenance on'")
		return 1
	case q.verb == rebootVerb || q.verb == cancelRebootVerb:
		return c.reboot(ctx, q)
	case q.reboot.given != "":
		fmt.Fprintf(c.stderr, "Cannot use '--%s' without '--reboot'\n", q.reboot.given)
		return 1
	case q.verb == holdVerb:
		return c.hold(ctx, q)
	case q.verb == moveDiskVerb:
		return c.moveDisk(ctx, q)
	case q.verb == syncVerb:
		return c.sync(ctx, q)
	case q.verb == abortVerb:
		return c.abort(ctx, q)
	case q.verb == consoleVerb:
		return c.console(ctx, q)
	case q.verb == cluster.Rebalance:
		return c.rebalance(ctx, q)
	case q.verb.Info().Scope == cluster.ClusterScope:
		return c.maintenance(ctx, q)
	case q.whole() && (q.target != nil || q.byDomain):
		fmt.Fprintf(c.stderr, "Cannot use '--%s' with '-m', '-n' or '-F'\n", q.verb)
		return 1
	case q.verb.ControlsGuest():
		q.service, q.target = q.vm(), nil
	case q.whole():
		q.target = node
	case q.verb == cluster.Migrate && q.target == nil && !q.choosesTarget:
		fmt.Fprintln(c.stdout, "Migration requires a target cluster member")
		return 1
	}
	return c.ask(ctx, q)
}

// dryRun reports whether --dry-run appears anywhere in args. It needs a separate pass, because options
// such as -l take effect before later options are parsed.
func dryRun(args []string, letters string) bool {
	for opt := range getopt.Parse(args, letters, long...) {
		if opt.Long == "dry-run" {
			return true
		}
	}
	return false
}

// longOptionError returns the first misused long option. It also needs a separate pass, because -l must not take
// effect before a misspelled --dry-run.
func longOptionError(args []string, letters string) error {
	for _, err := range getopt.Parse(args, letters, long...) {
		if _, ok := err.(*getopt.LongError); ok {
			return err
		}
	}
	return nil
}

// misused follows the message about an invalid option. On a terminal, the usage would scroll that message away.
func (c *command) misused(program string) int {
	if getopt.IsTerminal(c.stdout) && getopt.Attended(c.stderr) {
		fmt.Fprintf(c.stderr, "%s --help lists all options.\n", program)
		return 1
	}
	return c.usage(program)
}

func (c *command) usage(program string) int {
	fmt.Fprintf(c.stdout, c.compat.usage, program)
	c.hint("\nThis is the usage message of RHCS. In Fangnetz, -d outlasts a loss of quorum. %s --help lists all options.", program)
	return 1
}

// fullName returns a name that has a type unchanged. It prefixes any other name with "service:" and truncates
// the result to 63 bytes (docs/dev/rhcs/clusvcadm.md, "Service names").
func fullName(name string) string {
	if strings.Contains(name, ":") {
		return name
	}
	name = "service:" + name
	return name[:min(len(name), 63)]
}
