package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/beevik/etree"

	"fangnetz/internal/model/cluster"
)

// lasting reports whether a start or stop also enables or disables cmand at boot.
func (c *command) lasting() bool { return !c.q.has("noenable") && !c.q.has("nodisable") }

func (c *command) start(ctx context.Context, _ string) error {
	h, err := c.reach(ctx, c.hostName())
	if err != nil {
		return err
	}
	done := c.notePower(ctx, h, true)
	if err = c.notStarted(c.hostName(), h.start(ctx, c.lasting())); err == nil {
		done()
	}
	return err
}

// notStarted returns the refusal for a host that failed to start, or nil if err is nil.
func (c *command) notStarted(name string, err error) error {
	if err == nil {
		return nil
	}
	return refuse("Unable to start %s, possibly due to lack of quorum, try --startall\nError: %v", name, err)
}

func (c *command) stop(ctx context.Context, _ string) error {
	h, err := c.reach(ctx, c.hostName())
	if err != nil {
		return err
	}
	c.announceStop(ctx, h)
	done := c.notePower(ctx, h, false)
	if err = c.notStopped(c.hostName(), h.stop(ctx, c.lasting())); err == nil {
		done()
	}
	return err
}

// announceStop prints which services will stop with a node, if stderr is a terminal.
func (c *command) announceStop(ctx context.Context, h host) {
	if !c.terminal {
		return
	}
	if st, _, err := h.status(ctx); err == nil && st.LeaveNotice(st.Local) != "" {
		fmt.Fprintln(c.stderr, st.LeaveNotice(st.Local))
	}
}

// announceStopAll prints which services will stop with the cluster, if stderr is a terminal.
func (c *command) announceStopAll(ctx context.Context, h host) {
	if !c.terminal {
		return
	}
	// If cmand is not running, the status is empty and nothing is printed.
	st, _, _ := h.status(ctx)
	fmt.Fprint(c.stderr, st.StopAllNotice())
}

// notStopped returns the refusal for a host that failed to stop, or nil if err is nil. It prints the
// cause on stderr.
func (c *command) notStopped(name string, err error) error {
	if err == nil {
		return nil
	}
	fmt.Fprintf(c.stderr, "ccs: %v\n", err)
	return refuse("Unable to stop %s.", name)
}

func (c *command) startall(ctx context.Context, _ string) error {
	return c.all(ctx, "Started", func(h host) error { return h.start(ctx, c.lasting()) }, c.notStarted)
}

// stopall stops cmand on every node. It first asks all members to leave the cluster together; otherwise a
// service could move to a node that systemd stops a moment later.
func (c *command) stopall(ctx context.Context, _ string) error {
	var announce sync.Once
	return c.all(ctx, "Stopped", func(h host) error {
		announce.Do(func() { c.announceStopAll(ctx, h) })
		// Ignore the error: cmand may be down, and stopping the node is safe even if this request fails.
		_ = h.leaveAll(ctx)
		return h.stop(ctx, c.lasting())
	}, c.notStopped)
}

// allNodes lists the configuration's nodes. It skips schema validation, because cmand accepts some files that
// ccs would refuse to edit.
func (c *command) allNodes(ctx context.Context) ([]string, error) {
	text, _ := c.text(ctx)
	if names := nodesOf(text); len(names) > 0 {
		return names, nil
	}
	// No nodes were found. Load the file to get an error that says what is wrong with it.
	_, err := c.loadCluster(ctx)
	return nil, err
}

// all runs an operation on every node concurrently. It prints the results in the iteration order of a Python
// 2 dict, as RHCS did.
func (c *command) all(ctx context.Context, done string, do func(host) error, failure func(name string, err error) error) error {
	names, err := c.allNodes(ctx)
	if err != nil {
		return err
	}
	names = dictionary(names)
	c.dial(ctx, names...)
	errs := make([]error, len(names))
	var wg sync.WaitGroup
	for i, name := range names {
		if h := c.hosts[name].host; h != nil {
			wg.Go(func() { errs[i] = do(h) })
		}
	}
	wg.Wait()
	failed := false
	for i, name := range names {
		err := cmp.Or(c.hosts[name].err, failure(name, errs[i]))
		if err == nil {
			c.println("%s %s", done, name)
			continue
		}
		failed = true
		fmt.Fprint(c.stdout, err)
	}
	if failed {
		return &refusal{1, ""}
	}
	return nil
}

// status prints the cluster status from the host's cmand, as XML on one line.
func (c *command) status(ctx context.Context, _ string) error {
	if c.q.has("file") {
		return refuse("Error: Can't get status on a local file")
	}
	h, err := c.reach(ctx, c.hostName())
	if err != nil {
		return err
	}
	st, ring, err := h.status(ctx)
	if errors.Is(err, errDown) {
		return refuse("Error: %v", err)
	}
	if err != nil {
		return refuse("Error: Did not receive valid status back")
	}
	root, err := c.load(ctx)
	if err != nil {
		return err
	}
	c.println("%s", indented.write(statusTree(st, ring, child(root, "rm"))))
	return nil
}

// statusTree returns the status in the XML format of ricci, the remote management daemon of RHCS. rm is the
// <rm> element of cluster.conf.
func statusTree(st cluster.Status, ring cluster.VoteTable, rm *etree.Element) *etree.Element {
	flag := strconv.FormatBool
	root := in(&etree.NewDocument().Element, "cluster", "alias", st.Cluster.Name, "name", st.Cluster.Name, "cluster_version", "5", "majorVersion", "5",
		"config_version", strconv.Itoa(st.Cluster.ConfigVersion), "minQuorum", strconv.Itoa(ring.Quorum),
		"quorate", flag(st.Quorate), "votes", strconv.Itoa(ring.Total))
	voters := map[cluster.NodeID]cluster.Voter{}
	for _, v := range ring.Nodes {
		voters[v.ID] = v
	}
	names := map[cluster.NodeID]string{}
	for _, m := range st.Members {
		names[m.ID] = m.Name
		v, uptime := voters[m.ID], int64(0)
		if v.Joined > 0 {
			uptime = time.Now().Unix() - v.Joined
		}
		in(root, "node", "name", m.Name, "nodeid", strconv.Itoa(int(m.ID)), "votes", strconv.Itoa(v.Votes),
			"online", flag(m.Online), "clustered", flag(m.Online), "uptime", strconv.FormatInt(uptime, 10))
	}
	for _, s := range st.Services {
		kind, name, _ := strings.Cut(s.Name, ":")
		e := named(rm, kind, name)
		in(root, "service", "name", name, "vm", flag(kind == "vm"), "nodename", names[s.Owner],
			"running", flag(s.State == cluster.Started), "failed", flag(s.State == cluster.Failed),
			"autostart", flag(e == nil || get(e, "autostart") != "0"))
	}
	return root
}
