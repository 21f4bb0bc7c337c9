package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"fangnetz/internal/api/server"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/host/hypervisor"
	"fangnetz/internal/host/startguard"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/model/vmrecord"
	"fangnetz/internal/sys/atomicfile"
)

// guardTime is how long the hook waits for cmand's decision about a managed VM.
const guardTime = 5 * time.Second

// startGuard returns this node's start guard.
func startGuard(p paths) *startguard.Guard {
	program, err := os.Executable()
	if err != nil {
		program = "/usr/sbin/cmand"
	}
	return &startguard.Guard{RunDir: p.runDir, StateDir: p.stateDir,
		Command: []string{program, "--socket", p.socket, "--run-dir", p.runDir, "--state-dir", p.stateDir}}
}

// guardCommand is `cmand guard`. No subcommand needs the daemon.
func guardCommand(p *paths, stdout io.Writer) *cli.Command {
	usage := usageError{errors.New("usage: cmand guard allow VM")}
	onUsageError := func(_ *cli.Context, err error, _ bool) error { return usageError{err} }
	allow := &cli.Command{
		Name: "allow", ArgsUsage: "VM", Usage: "let libvirt start a managed VM once on this node", HideHelpCommand: true, OnUsageError: onUsageError,
		Action: func(c *cli.Context) error {
			if c.NArg() != 1 {
				return usage
			}
			name := strings.TrimPrefix(c.Args().First(), "vm:")
			if owner := runningOn(c.Context, *p, name); owner != "" {
				return fmt.Errorf("cannot allow the start: %s runs on %s; stop it there first, or use clusvcadm", name, owner)
			}
			if err := startGuard(*p).Allow(name, server.OwnUser()); err != nil {
				return fmt.Errorf("cannot allow the start: %w", err)
			}
			fmt.Fprintf(stdout, "The next start of %s on this node is allowed for %.0f minutes. Make sure that it runs on no other host.\n", name, startguard.OverrideTime.Minutes())
			describeLastRun(stdout, *p, "vm:"+name)
			return nil
		},
	}
	hook := &cli.Command{
		Name: "hook", Hidden: true, HideHelpCommand: true, Flags: []cli.Flag{&cli.BoolFlag{Name: "incoming"}}, OnUsageError: onUsageError,
		Action: func(c *cli.Context) error {
			definition, _ := io.ReadAll(os.Stdin) // the name alone identifies a domain that cannot be read
			return admitStart(c.Context, *p, c.Args().First(), string(definition), c.Bool("incoming"))
		},
	}
	arrival := &cli.Command{
		Name: "arrival", Hidden: true, HideHelpCommand: true, OnUsageError: onUsageError,
		Action: func(c *cli.Context) error {
			definition, _ := io.ReadAll(os.Stdin) // a domain that cannot be read has no devices to compare
			return admitArrival(c.Context, *p, c.Args().First(), string(definition))
		},
	}
	restart := &cli.Command{Name: "restart", Hidden: true, Action: func(*cli.Context) error { return hypervisor.KeepPaused(p.runDir) }}
	return &cli.Command{
		Name: "guard", Usage: "override the start guard in an emergency", HideHelpCommand: true,
		Description: "Example:\n  cmand guard allow vm:web",
		Subcommands: []*cli.Command{allow, hook, arrival, restart}, OnUsageError: onUsageError, Action: func(*cli.Context) error { return usage },
	}
}

// runningOn returns the member on which a VM runs by the status of any quorate node, or "". It asks all nodes, because an
// override is mostly needed where cmand does not work.
func runningOn(ctx context.Context, p paths, name string) string {
	ctx, cancel := context.WithTimeout(ctx, guardTime)
	defer cancel()
	service := "vm:" + name
	if start := startGuard(p).Examine(name, ""); start != nil {
		service = start.Service
	}
	clients := append(peerClients(ctx, p), wire.New(p.socket))
	owners := make(chan string, len(clients))
	for _, client := range clients {
		go func() {
			st, _ := client.Status(ctx) // a node that does not answer knows of no owner
			owner := st.Member(st.Service(service).Owner)
			if !st.Quorate || !owner.Online || owner.QuorumDevice {
				owner.Name = ""
			}
			owners <- owner.Name
		}()
	}
	for range clients {
		if owner := <-owners; owner != "" {
			return owner
		}
	}
	return ""
}

// admitArrival returns an error if libvirt must not receive a migrating domain.
func admitArrival(ctx context.Context, p paths, name, definition string) error {
	guard := startGuard(p)
	start := guard.Examine(name, definition)
	if err := guard.CheckArrival(name, definition); err != nil || start == nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, guardTime)
	defer cancel()
	a, err := wire.New(p.socket).ManualStart(ctx, wire.ManualStart{Service: start.Service, Incoming: true, Arrives: true})
	if err != nil {
		a.Problem = fmt.Sprintf("cmand does not answer on the target (%s); start it, and use 'clusvcadm --migrate %s'", wire.SystemError(err), start.Service)
	}
	if a.Problem == "" || guard.TakeOverride(name) {
		return nil
	}
	return errors.New("the cluster refuses this migration: " + a.Problem)
}

// describeLastRun prints what an administrator needs to start a VM by hand on its current data.
func describeLastRun(stdout io.Writer, p paths, service string) {
	record, err := vmrecord.Read(vmrecord.InStateDir(p.stateDir, atomicfile.Disk{}), service, vmrecord.Current)
	if err != nil {
		fmt.Fprintf(stdout, "Warning: this node has no readable record of %s; check the name.\n", service)
		return
	}
	for _, d := range record.Disks {
		fmt.Fprintf(stdout, "By this node's record, disk %s last ran on %s.\n", d.Target, d.Source)
	}
	fmt.Fprintf(stdout, "If libvirt lacks the VM here, 'cmand record show %s current' prints its definition.\n", cluster.ShellWord(service))
}

// admitStart returns an error if libvirt must not start a domain. libvirt passes the text on to its client.
func admitStart(ctx context.Context, p paths, name, definition string, incoming bool) (refusal error) {
	guard := startGuard(p)
	for _, released := range guard.ReleasedAs(name, definition) {
		if err := admitReleased(ctx, p, name, released); err != nil && !guard.TakeOverride(name) {
			return err
		}
	}
	start := guard.Examine(name, definition)
	if start == nil {
		return nil
	}
	h := hypervisor.Open(hypervisor.Options{StateDir: p.stateDir, Processes: hypervisor.NewProcesses(p.runDir)})
	domain, _ := domxml.Parse(definition)                                                                           // a domain that cannot be read has no disks
	stored, _ := vmrecord.Read(vmrecord.InStateDir(p.stateDir, atomicfile.Disk{}), start.Service, vmrecord.Current) // a missing record proves nothing
	hasOwnQEMU := incoming && os.Getenv(startguard.StepVariable) != "prepare"
	if start.Service == "vm:"+name && !hasOwnQEMU {
		returned, err := h.BeginManualStart(ctx, name)
		if err != nil {
			return fmt.Errorf("the cluster refuses this start: %w", err)
		}
		defer func() { returned(refusal != nil) }()
	}
	if !guard.TakeOverride(name) {
		if err := h.CheckChains(ctx, domain, stored.Chains); err != nil && start.Service == "vm:"+name {
			start.Objection = cmp.Or(start.Objection, err.Error())
		}
		if err := askCluster(ctx, p, name, start, incoming); err != nil {
			return err
		}
	}
	if !incoming {
		h.RefreshVolumes(ctx, name, domain.Images())
	}
	return h.PrepareDisks(ctx, domain, stored.Record)
}

// admitReleased returns an error if another node runs a VM that has left cluster.conf. Without an answer, the last report counts.
func admitReleased(ctx context.Context, p paths, name string, vm startguard.Released) error {
	ctx, cancel := context.WithTimeout(ctx, guardTime)
	defer cancel()
	a, err := wire.New(p.socket).ManualStart(ctx, wire.ManualStart{Service: vm.Service, Released: true})
	switch {
	case err == nil && a.Result == cluster.Failure:
		return errors.New("the cluster refuses this start: " + a.Problem)
	case vm.Here || err == nil && a.Result == cluster.Success:
		return nil
	}
	return fmt.Errorf("the cluster refuses this start: %s last ran on another node, and this one cannot ask the cluster. Make sure that the VM runs nowhere, and run 'cmand guard allow %s'",
		vm.Service, cluster.ShellWord(name))
}

// askCluster returns an error unless cmand allows a start.
func askCluster(ctx context.Context, p paths, name string, start *startguard.Start, incoming bool) error {
	ctx, cancel := context.WithTimeout(ctx, guardTime)
	defer cancel()
	a, err := wire.New(p.socket).ManualStart(ctx, wire.ManualStart{Service: start.Service, Objection: start.Objection, Rivals: start.Rivals, Borrows: start.Borrows, Incoming: incoming})
	why := cmp.Or(a.Problem, a.Result.String())
	switch {
	case wire.Absent(err):
		why = fmt.Sprintf("cmand is not running here, so %s may be running on another node; start cmand, and use 'clusvcadm -e %[1]s'", start.Service)
	case err != nil:
		why = fmt.Sprintf("cmand does not answer (%s), so %s may be running on another node; see clustat there", wire.SystemError(err), start.Service)
	case a.Result == cluster.Success:
		return nil
	case a.Result == cluster.Failure:
		return errors.New("the cluster refuses this start: " + why)
	}
	return fmt.Errorf("the cluster refuses this start: %s. In an emergency, make sure that the VM runs nowhere, and run 'cmand guard allow %s'", why, cluster.ShellWord(name))
}
