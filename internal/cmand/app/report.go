package app

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/urfave/cli/v2"

	"fangnetz/internal/admin/support"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/sys/ssh"
)

// reportTimeout is the timeout for collecting the files of another node.
const reportTimeout = 5 * time.Minute

func reportCommand(p *paths, stdout, stderr io.Writer) *cli.Command {
	return &cli.Command{
		Name: "report", Usage: "write a support archive without passwords or keys", HideHelpCommand: true,
		UsageText: "cmand report [--local] [--output FILE]\n\nExample: cmand report --output /tmp/outage.tar.gz",
		Flags: []cli.Flag{
			&cli.BoolFlag{Name: "local", Usage: "collect only from this node"},
			&cli.StringFlag{Name: "output", Aliases: []string{"o"}, Usage: "create `FILE`", DefaultText: "fangnetz-report-DATE-TIME.tar.gz"},
			&cli.BoolFlag{Name: "for-peer", Hidden: true},
		},
		OnUsageError: func(_ *cli.Context, err error, _ bool) error { return usageError{err} },
		Action: func(c *cli.Context) error {
			ctx, stop := signal.NotifyContext(c.Context, syscall.SIGINT, syscall.SIGTERM)
			defer stop()
			switch {
			case c.Args().Present():
				return usageError{fmt.Errorf("unexpected argument %q; name the archive with --output", c.Args().First())}
			case os.Geteuid() != 0:
				return errors.New("permission denied: run cmand report as root")
			case c.Bool("for-peer"):
				return json.NewEncoder(stdout).Encode(collectHere(ctx, *p, "--local"))
			}
			now := time.Now()
			dir := "fangnetz-report-" + now.Format("20060102-150405")
			name := cmp.Or(c.String("output"), dir+".tar.gz")
			f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
			if err != nil {
				return fmt.Errorf("cannot create the archive: %w", err)
			}
			files := collectReport(ctx, *p, c.Bool("local"), stderr)
			if err := errors.Join(ctx.Err(), support.Write(f, dir, now, files), f.Close()); err != nil {
				return errors.Join(fmt.Errorf("cannot write %s: %w", name, err), os.Remove(name))
			}
			_, err = fmt.Fprintln(stdout, name)
			return err
		},
	}
}

func collectHere(ctx context.Context, p paths, doctorOptions ...string) support.Files {
	doctor := []string{"/proc/self/exe", "--config", p.config, "--socket", p.socket, "--run-dir", p.runDir, "--state-dir", p.stateDir, "doctor"}
	return support.Host{Config: p.config, StateDir: p.stateDir, LogDir: p.logDir, Doctor: append(doctor, doctorOptions...)}.Collect(ctx)
}

// collectReport gathers the files of all nodes. It uses SSH, because the node of most interest is
// often the one that has dropped out of the cluster.
func collectReport(ctx context.Context, p paths, localOnly bool, progress io.Writer) support.Files {
	all := support.Files{"FORMAT": support.Format + "\n"}
	var mu sync.Mutex
	add := func(node string, files support.Files, err error) {
		mu.Lock()
		defer mu.Unlock()
		line := node + ": collected\n"
		if err != nil {
			line = fmt.Sprintf("%s: not collected: %v; run cmand report --local there\n", node, err)
		}
		fmt.Fprint(progress, line)
		all["summary.txt"] += line
		for name, text := range files {
			all[node+"/"+name] = text
		}
	}
	local, peers, err := reportNodes(ctx, p)
	if localOnly {
		add(local, collectHere(ctx, p, "--local"), nil)
		return all
	}
	if err != nil {
		add("other nodes", nil, err)
	}
	// Collect from this node before the peers, because a node runs only one fence device check at a time.
	add(local, collectHere(ctx, p), nil)
	var wg sync.WaitGroup
	for _, peer := range peers {
		wg.Go(func() {
			files, err := collectFrom(ctx, nodeDialer(p), peer)
			add(peer, files, err)
		})
	}
	wg.Wait()
	return all
}

// reportNodes returns the names of this node and of the other nodes. This node's name is valid even if err
// is not nil.
func reportNodes(ctx context.Context, p paths) (local string, peers []string, err error) {
	if status, err := wire.New(p.socket).Status(ctx); err == nil && len(status.Members) > 0 {
		for _, n := range status.Members {
			if n.ID == status.Local {
				local = n.Name
			} else if n.ID != 0 { // node ID 0 is the quorum device
				peers = append(peers, n.Name)
			}
		}
		return local, peers, nil
	}
	c, me, err := whoIsHere(ctx, p)
	if err != nil {
		return "localhost", nil, fmt.Errorf("cmand is not running, and %s is invalid or does not list this host", p.config)
	}
	for _, n := range c.Nodes {
		if n.ID != me.ID {
			peers = append(peers, n.Name)
		}
	}
	return me.Name, peers, nil
}

func collectFrom(ctx context.Context, dialer *ssh.Dialer, node string) (support.Files, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, reportTimeout, fmt.Errorf("timed out after %s", reportTimeout))
	defer cancel()
	conn, err := dialer.Dial(ctx, ssh.Destination{Host: node})
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	out, err := conn.Output(ctx, "cmand report --for-peer", "")
	if err != nil {
		return nil, err
	}
	var files support.Files
	if err := json.Unmarshal([]byte(out), &files); err != nil {
		return nil, fmt.Errorf("unexpected output from the remote shell: %w", err)
	}
	return files, nil
}
