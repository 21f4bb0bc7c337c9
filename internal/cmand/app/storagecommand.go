package app

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/host/storage"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/getopt"
)

// exitCode is an error that only sets the exit status, for a command that has already printed its result.
type exitCode int

func (c exitCode) Error() string { return fmt.Sprintf("exit status %d", int(c)) }

// The exit codes of LSB init scripts.
const (
	exitFailed        exitCode = 1
	exitNotRunning    exitCode = 3
	exitNotConfigured exitCode = 6
)

// storageCommand is `cmand storage`, which implements the commands `service clvmd` and `service gfs2`, and
// the fence programs of DLM and DRBD.
func storageCommand(p *paths, stdout io.Writer) *cli.Command {
	usage := usageError{errors.New("usage: cmand storage start|stop|status clvmd|gfs2")}
	onUsageError := func(_ *cli.Context, err error, _ bool) error { return usageError{err} }
	action := func(name, summary string, run func(storageScript, context.Context) error) *cli.Command {
		return &cli.Command{
			Name: name, ArgsUsage: "clvmd|gfs2", Usage: summary, Hidden: summary == "", HideHelpCommand: true, OnUsageError: onUsageError,
			Action: func(c *cli.Context) error {
				service := storage.Service(c.Args().First())
				if c.NArg() != 1 || !service.Valid() {
					return usage
				}
				if name != "status" {
					getopt.Changing(stdout)
				}
				return run(storageScript{service, storage.Local(), wire.New(p.socket), stdout}, c.Context)
			},
		}
	}
	return &cli.Command{
		Name: "storage", Usage: "start, stop or show shared volume groups and GFS2 on this node", HideHelpCommand: true,
		Description: "Example:\n  cmand storage status clvmd", OnUsageError: onUsageError,
		Action: func(*cli.Context) error { return usage },
		Subcommands: []*cli.Command{
			action("start", "start the shared volume groups, or mount the GFS2 entries of fstab", storageScript.start),
			action("stop", "deactivate the shared volume groups, or unmount GFS2", storageScript.stop),
			action("status", "list the shared volume groups or the GFS2 mounts", storageScript.status),
			action("stop-unit", "", storageScript.stopUnit),
			{Name: "fence", Hidden: true, Action: func(c *cli.Context) error { return fenceForDLM(c.Context, wire.New(p.socket), c.App.Reader) }},
			{Name: "fence-peer", Hidden: true, Action: func(c *cli.Context) error {
				if verdict := awaitVerdict(c.Context, wire.New(p.socket)); verdict != nil {
					return verdict
				}
				return acrossRestart(c.Context, *p, func() error { return fencePeer(c.Context, wire.New(p.socket)) })
			}},
			{Name: "lvmlockd-unmanaged", Hidden: true, Action: func(*cli.Context) error {
				// This is the ExecCondition of LVM's systemd units. It fails if cmand manages lvmlockd, so
				// that systemd skips them.
				if h := storage.Local(); h.LVMLocking() == storage.LockingDLM && h.System.Installed("dlm_controld") && exists(p.config) {
					return exitFailed
				}
				return nil
			}},
		},
	}
}

// fenceForDLM reads a fence request from dlm_controld and waits until cmand has confirmed the fencing. Exit
// status 0 releases the failed node's locks.
func fenceForDLM(ctx context.Context, client *wire.Client, request io.Reader) error {
	for lines := bufio.NewScanner(request); lines.Scan(); {
		value, ok := strings.CutPrefix(lines.Text(), "node=")
		if id, err := strconv.ParseUint(value, 10, 32); ok && err == nil {
			if err = client.FenceForDLM(ctx, wire.DLMFenceRequest{Node: cluster.NodeID(id)}); err != nil {
				// Delay the failure, because dlm_controld retries without a pause.
				time.Sleep(time.Second)
			}
			return err
		}
	}
	return usageError{errors.New("expected node=ID on standard input")}
}

// storageScript produces the output of the RHEL 6 init script clvmd or gfs2.
type storageScript struct {
	service storage.Service
	host    storage.Host
	client  *wire.Client
	out     io.Writer
}

const scriptOK = "[  OK  ]"

func (s storageScript) request(ctx context.Context, label, action string) error {
	fmt.Fprint(s.out, label)
	awaitUnitJob(ctx, s.service)
	err := s.client.ControlStorage(ctx, wire.StorageRequest{Service: string(s.service), Action: action})
	if _, refused := errors.AsType[*wire.Refusal](err); err != nil && !refused {
		err = fmt.Errorf("cannot reach cmand (%s); run service cman start", wire.SystemError(err))
	}
	if alreadyStopped := action == "stop" && !s.running(); err != nil && !alreadyStopped {
		fmt.Fprintf(s.out, "%v\n[FAILED]\n", err)
		return exitFailed
	}
	fmt.Fprintln(s.out, scriptOK)
	return nil
}

func (s storageScript) running() bool {
	if s.service == storage.GFS2 {
		return len(s.host.ActiveMounts()) > 0
	}
	return s.host.LVMLockdPID() != 0 && (s.host.HasLVMLockspaces() || s.host.LVMLocking() != storage.LockingLocal)
}

func (s storageScript) sanlock() bool {
	return s.service == storage.CLVMD && s.host.LVMLocking() == storage.LockingSanlock
}

func (s storageScript) start(ctx context.Context) error {
	switch {
	case s.service == storage.GFS2 && len(s.host.ConfiguredMounts()) == 0:
		fmt.Fprintln(s.out, "GFS2: no entries found in /etc/fstab")
		return exitNotConfigured
	case s.service == storage.GFS2:
		return s.request(ctx, "Mounting GFS2 filesystems: ", "start")
	case s.sanlock():
		_, err := s.host.System.Run(ctx, "systemctl", "start", "lvmlockd.service")
		if err == nil {
			fmt.Fprintln(s.out, "Starting clvmd: "+scriptOK)
		}
		return err
	}
	err := s.request(ctx, "Starting clvmd: ", "start")
	if err == nil {
		fmt.Fprintln(s.out, "Activating VG(s): "+scriptOK)
	}
	return err
}

func (s storageScript) stop(ctx context.Context) error {
	switch {
	case s.service == storage.GFS2:
		return s.request(ctx, "Unmounting GFS2 filesystems: ", "stop")
	case s.sanlock():
		fmt.Fprintln(s.out, "LVM uses sanlock on this node, so lvmlockd.service keeps running")
		return nil
	}
	err := s.request(ctx, "Deactivating clustered VG(s): ", "stop")
	if err == nil {
		fmt.Fprintf(s.out, "Signaling clvmd to exit %s\nclvmd terminated%[1]s\n", scriptOK)
	}
	return err
}

// stopUnit is the ExecStop of the systemd unit for clvmd or gfs2.
func (s storageScript) stopUnit(ctx context.Context) error {
	if jobs, _ := systemctl(ctx, "list-jobs", "--no-legend", unit); strings.Contains(jobs, " stop ") {
		return nil // cmand is stopping too, and stops the storage itself after the cluster services
	}
	err := s.stop(ctx)
	if err != nil {
		// Make `systemctl stop` fail by replacing its job with a start job. An error is not enough, because
		// systemctl ignores the result of ExecStop.
		queueUnitJob(s.service, true, "replace")
	}
	return err
}

func (s storageScript) status(ctx context.Context) error {
	switch running := s.running(); {
	case s.service == storage.GFS2:
		s.listMounts("Configured", s.host.ConfiguredMounts())
		s.listMounts("Active", s.host.ActiveMounts())
		if running {
			return nil
		}
	case running:
		return s.listVolumes(ctx)
	default:
		fmt.Fprintln(s.out, "clvmd is stopped")
	}
	return exitNotRunning
}

func (s storageScript) listMounts(kind string, mounts []storage.Mount) {
	if len(mounts) > 0 {
		fmt.Fprintf(s.out, "%s GFS2 mountpoints: \n", kind)
	}
	for _, m := range mounts {
		fmt.Fprintln(s.out, m.Point)
	}
}

func (s storageScript) listVolumes(ctx context.Context) error {
	fmt.Fprintf(s.out, "clvmd (pid %d) is running...\n", s.host.LVMLockdPID())
	groups, groupErr := s.host.Groups(ctx)
	volumes, err := s.host.Volumes(ctx)
	if err = cmp.Or(groupErr, err); err != nil {
		return err
	}
	var active []string
	for _, v := range volumes {
		if v.Active {
			active = append(active, v.Name)
		}
	}
	list := func(names []string) string { return cmp.Or(strings.Join(names, " "), "(none)") }
	fmt.Fprintf(s.out, "Clustered Volume Groups: %s\nActive clustered Logical Volumes: %s\n", list(groups), list(active))
	return nil
}
