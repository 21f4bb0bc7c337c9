package corosync

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/proc"
)

// NeedsRestart returns a message for each setting in s that this node's corosync cannot apply while
// running, or would reject at startup. A nil result means that Reload can apply all of s.
func (c *Corosync) NeedsRestart(ctx context.Context, s RingConfig) (against []string) {
	fault := func(format string, args ...any) { against = append(against, fmt.Sprintf(format, args...)) }
	if err := s.check(); err != nil {
		return strings.Split(err.Error(), "\n")
	}
	c.mu.Lock()
	set, given := c.applied, maps.Clone(c.at)
	c.mu.Unlock()
	was := map[cluster.NodeID]Node{}
	for _, n := range set.Nodes {
		was[n.ID] = n
	}
	at, failed := locate(ctx, c.resolve, s.names(), c.addresses(), len(s.Nodes) == 1)
	// Reject an MTU above the interface's only if netmtu has changed. Otherwise corosync already runs with the
	// lower value that linkMTU chose.
	if _, conflict := s.linkMTU(at); conflict != "" && s.MTU != set.MTU {
		fault("%s", conflict)
	}
	holder := map[string]string{} // node name by address
	for _, n := range s.Nodes {
		for link, name := range n.Addresses {
			a := at[name]
			switch old, there := was[n.ID]; {
			case failed[name] != nil && slices.Contains(old.Addresses, name):
				continue // corosync already has this name, so the failed lookup is no obstacle
			case failed[name] != nil:
				fault("node %s: %v: add the name to /etc/hosts on every node", n.Name, failed[name])
				continue
			case there && link < len(old.Addresses) && old.Addresses[link] != name:
				if was := given[old.Addresses[link]]; was.IsValid() && was != a {
					fault("node %s: using address %v instead of %v %s", n.Name, a, was, cluster.NeedsFullStop)
				}
			}
			if other := holder[a.String()]; other != "" && other != n.Name {
				fault("node %s: its address %v (%s) is also used by %s", n.Name, a, name, other)
			}
			holder[a.String()] = n.Name
		}
	}
	if key, err := s.authkey(); err != nil {
		fault("%v", err)
	} else if s.SecAuth && s.KeyFile != set.KeyFile {
		switch laid, err := os.ReadFile(c.opts.key()); {
		case errors.Is(err, os.ErrNotExist): // there is no active key to compare, because secauth was off
		case err != nil:
			fault("cannot compare keyfile %q with the active corosync authentication key: %v", s.KeyFile, err)
		case !bytes.Equal(laid, key):
			fault("changing the key in keyfile %q %s", s.KeyFile, cluster.NeedsFullStop)
		}
	}
	if len(against) > 0 {
		return against
	}
	if err := c.testConfig(ctx, s, at); err != nil {
		fault("%v", err)
	}
	return against
}

// testConfig asks corosync whether it would start with s. Only the exit status decides, not the output.
func (c *Corosync) testConfig(ctx context.Context, s RingConfig, at Addresses) error {
	conf, err := c.conf(s, at, logNowhere)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "corosync")
	if err != nil {
		return fmt.Errorf("cannot validate the configuration with corosync: %v", err)
	}
	defer os.RemoveAll(dir)
	file := filepath.Join(dir, "corosync.conf")
	if err := os.WriteFile(file, conf, 0o600); err != nil {
		return fmt.Errorf("cannot validate the configuration with corosync: %v", err)
	}
	cmd, out := exec.Command(c.opts.Corosync, "-t", "-c", file), proc.Head(4<<10)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), resolverBounds()}
	cmd.Stdout, cmd.Stderr = out, out
	// corosync applies "priority: max" to its whole process group, so it must run in the separate group
	// that proc.Run creates.
	switch err := proc.Run(ctx, cmd); {
	case proc.ExitCode(err) > 0:
		return fmt.Errorf("corosync rejects the configuration: %v: %s", err, strings.TrimSpace(out.String()))
	case err != nil:
		return fmt.Errorf("cannot validate the configuration with corosync: %v", err)
	}
	return nil
}
