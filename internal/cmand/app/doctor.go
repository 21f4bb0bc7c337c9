package app

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/admin/doctor"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/host/fence"
	"fangnetz/internal/host/redfish"
	"fangnetz/internal/model/alarm"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/getopt"

	"github.com/urfave/cli/v2"
)

// visit is one run of `cmand doctor`, which reports current and latent problems of the nodes. It prints the
// findings on standard output, most severe first. A finding may suggest a command, which often only helps
// to diagnose the problem. The exit status is 0 if there is at most advice, 1 if there are warnings or
// errors or no check could run, and 64 for a usage error.
type visit struct {
	paths    paths
	client   *wire.Client
	local    bool
	progress *progress
	urgent   io.Writer // for what cannot wait for the report

	nodes    []string          // the nodes that were examined
	findings []cluster.Finding // findings of all nodes; duplicates are not merged yet
}

// devicesTime is the total timeout for querying all fence devices from all nodes.
const devicesTime = 3 * time.Minute

// errFound means that the doctor has found and already printed warnings or errors.
var errFound = errors.New("there are warnings or errors")

func doctorCommand(p *paths, stdout io.Writer) *cli.Command {
	var local, document bool
	return &cli.Command{
		Name: "doctor", Usage: "check the nodes for problems", HideHelpCommand: true,
		UsageText: "cmand doctor [--local] [--json]\n\nGlobal options, such as --config, must precede the word doctor.\n" +
			"With more than five nodes, only a sample of the node pairs is checked for SSH and the MTU.\n" +
			"cmand-doctor(8) lists the checks.\n\n" +
			"Example: cmand doctor --local",
		Flags: []cli.Flag{
			&cli.BoolFlag{Name: "local", Usage: "check only this node", Destination: &local},
			&cli.BoolFlag{Name: "json", Usage: "print one JSON document", Destination: &document},
		},
		OnUsageError: func(_ *cli.Context, err error, _ bool) error { return usageError{err} },
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				return usageError{fmt.Errorf("unexpected argument %q", c.Args().First())}
			}
			socket := ""
			if c.IsSet("socket") {
				socket = p.socket
			}
			v := visit{paths: *p, client: wire.New(socket), local: local, progress: progressOn(c.App.ErrWriter), urgent: c.App.ErrWriter}
			if err := v.collect(c.Context); err != nil {
				return err
			}
			if document {
				return v.json(stdout)
			}
			return v.text(stdout)
		},
	}
}

// collect collects the findings. Normally the cmand of each node examines that node. With --local, or if cmand
// is not running, this process examines only the local node.
func (v *visit) collect(ctx context.Context) error {
	st, err := v.client.Status(ctx)
	for _, s := range st.Services { // the checks of a node with hung storage can outlast the announced time
		if s.ComingRemedy() != nil && s.Incident != nil {
			printWrapped(v.urgent, "Urgent: ", s.Incident.Describe(s.Name))
		}
	}
	if err == nil && !v.local {
		return v.all(ctx, st)
	}
	if os.Geteuid() != 0 {
		return errors.New("permission denied: run cmand doctor as root when cmand is stopped or --local is given")
	}
	running := err == nil
	asking := v.beside(func(other *visit) {
		if running {
			other.checkFenceDevices(ctx)
		} else {
			other.devices(ctx)
		}
	})
	done := v.progress.step("this node")
	found, err := examineHost(ctx, v.paths, false)
	done()
	asked := asking()
	if err != nil {
		return fmt.Errorf("cannot run any checks until this error is fixed: %w", err)
	}
	v.take([]cluster.Examination{found})
	if !running {
		v.add(cluster.FoundWarning, found.Node, "cmand", "systemctl start cmand; journalctl -u cmand", "cmand is not running, so only this node was checked, using "+v.paths.config)
	}
	v.findings = append(v.findings, asked...)
	return nil
}

// beside runs a fence device check in the background. The returned function waits for the check's findings.
func (v *visit) beside(do func(other *visit)) func() []cluster.Finding {
	other := &visit{paths: v.paths, client: v.client, local: v.local}
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer v.progress.step("the fence devices")()
		do(other)
	}()
	return func() []cluster.Finding {
		<-done
		return other.findings
	}
}

// all asks every member to examine itself, and queries the fence devices concurrently.
func (v *visit) all(ctx context.Context, st cluster.Status) error {
	asking := v.beside(func(other *visit) { other.checkFenceDevices(ctx) })
	done := v.progress.step(cluster.Plural(len(st.Members), "node"))
	a, err := v.client.Examine(ctx)
	done()
	asked := asking()
	switch {
	case errors.Is(err, &wire.Refusal{Code: wire.Denied}):
		return errors.New("permission denied: cmand doctor requires permission to configure the cluster; run it as root")
	case err != nil:
		return err
	}
	defer v.progress.step("the failure of each node")()
	v.take(a.Nodes)
	for _, n := range a.Silent {
		v.add(cluster.FoundError, n.Node, "cmand", "ssh "+n.Node+" systemctl status cmand", "this node was not checked: "+n.Problem)
	}
	facts, _ := v.client.Facts(ctx) // an error becomes an alarm
	if v.findings = doctor.WithAlarms(append(v.findings, asked...), facts); facts.Report != nil {
		v.findings = append(v.findings, doctor.UnprovenWatchdogs(*facts.Report, a.Nodes)...)
	}
	return nil
}

func (v *visit) take(all []cluster.Examination) {
	for _, e := range all {
		v.nodes = append(v.nodes, e.Node)
		v.findings = append(v.findings, e.Findings...)
	}
	v.findings = append(v.findings, doctor.Compare(all)...)
}

func (v *visit) add(severity, node, check, command, text string) {
	v.findings = append(v.findings, cluster.Finding{Severity: severity, Node: node, Check: check, Text: text, Command: command})
}

// checkFenceDevices asks cmand to query the fence devices, as fence_check does.
func (v *visit) checkFenceDevices(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, devicesTime)
	defer cancel()
	a, err := v.client.CheckFenceDevices(ctx, wire.FenceDeviceCheck{All: !v.local, Sample: !v.local})
	if err != nil {
		v.add(cluster.FoundWarning, "", "fence devices", "fence_check --all -v", "cannot query the fence devices: "+err.Error())
		return
	}
	for _, r := range a.Runs {
		if r.Name != "" && !r.OK() { // the configuration check reports nodes without a device
			v.mute(r.From, r.Node, r.Name, r.Agent, r.Error)
		}
	}
	for _, n := range a.Silent {
		// visit.all reports a node that is not a member as an error.
		if n.Problem != wire.NotMember {
			v.add(cluster.FoundWarning, n.Node, "fence devices", "fence_check --all -v", "cannot query the fence devices: "+n.Problem)
		}
	}
}

// devices queries the fence devices directly, without cmand.
func (v *visit) devices(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, devicesTime)
	defer cancel()
	c, me, err := whoIsHere(ctx, v.paths)
	if err != nil {
		return // visit.collect reports this error
	}
	agents := &fence.Fencer{Redfish: redfish.LogIn}
	for _, n := range c.Nodes {
		for method := range n.Fence {
			// Status fails only for an unknown method, and this method exists.
			states, _ := agents.Status(ctx, c, n.ID, method)
			for _, s := range states {
				if s.Error != "" {
					v.mute(me.Name, n.Name, s.Device, s.Agent, c.Secrets.Redact(s.Error))
				}
			}
		}
	}
}

// mute reports a fence device that does not respond. It skips fence_manual and fence_watchdog, which have no
// agent program.
func (v *visit) mute(from, node, device, agent, problem string) {
	if conf.AgentKind(agent).BuiltIn() {
		return
	}
	// Python agents repeat the error with a timestamp. Strip that, or the findings of different nodes would
	// differ and could not be merged.
	if strings.Contains(problem, "ERROR:") {
		problem = cluster.FenceCause(problem)
	}
	v.findings = append(v.findings, cluster.Finding{Severity: cluster.FoundError, Node: from, Peer: node, Check: "fence devices", Command: "fence_node -vv -S " + node,
		Text: fmt.Sprintf("fence device %s (%s) cannot report the status of %s: %s", device, agent, node, strings.Join(strings.Fields(problem), " "))})
}

// verdict returns errFound if there is a warning or an error among the findings.
func (v *visit) verdict() error {
	if slices.ContainsFunc(v.findings, func(f cluster.Finding) bool { return f.Severity != cluster.FoundAdvice }) {
		return errFound
	}
	return nil
}

// text prints the findings. It merges identical findings of several nodes and abbreviates a series of similar
// ones.
func (v *visit) text(w io.Writer) error {
	count := map[string]int{}
	for _, f := range doctor.Condense(doctor.Merge(v.findings)) {
		count[f.Severity] += 1 + len(f.Others)
		printFinding(w, f.Finding)
		if len(f.Others) > 0 {
			printWrapped(w, "    likewise: ", strings.Join(f.Others, "; "))
		}
	}
	fmt.Fprintf(w, "%s: %s, %s, %d advice\n", strings.Join(v.nodes, ", "),
		cluster.Plural(count[cluster.FoundError], "error"), cluster.Plural(count[cluster.FoundWarning], "warning"), count[cluster.FoundAdvice])
	return v.verdict()
}

// printFinding gives a finding one line for a program. On a terminal, an alarm has a line for each sentence.
func printFinding(w io.Writer, f cluster.Finding) {
	label := f.Severity + ": " + cmp.Or(f.Node, "all nodes") + ": "
	if f.Alarm != "" && getopt.IsTerminal(w) {
		a := alarm.Alarm{Kind: alarm.Kind{Action: f.Action, Command: f.Command}, Text: f.Text}
		io.WriteString(w, alarm.Format(label, append(a.Lines(), a.Advice()...), getopt.Width(w)))
		return
	}
	printWrapped(w, "", label+f.Text) // the names of several nodes can fill a line
	if f.Action != "" {
		printWrapped(w, "    ", f.Action)
	}
	if f.Command != "" {
		fmt.Fprintf(w, "    # %s\n", f.Command)
	}
}

// printWrapped wraps a text to the width of a terminal. It is not for commands, which must stay whole for pasting.
func printWrapped(w io.Writer, label, text string) {
	if getopt.IsTerminal(w) {
		io.WriteString(w, alarm.Format(label, []alarm.Line{{Text: text}}, getopt.Width(w)))
	} else {
		fmt.Fprintln(w, label+text)
	}
}

// json prints the document of --json (see cmand-doctor(8)). Fields may be added, but none may change while
// schema is 1.
func (v *visit) json(w io.Writer) error {
	document := struct {
		Schema   int               `json:"schema"`
		Nodes    []string          `json:"nodes"`
		Findings []cluster.Finding `json:"findings"`
	}{1, append([]string{}, v.nodes...), append([]cluster.Finding{}, v.findings...)}
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	e.SetEscapeHTML(false)
	if err := e.Encode(document); err != nil {
		return err
	}
	return v.verdict()
}
