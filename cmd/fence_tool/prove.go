package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/wiring"
	"fangnetz/internal/sys/wait"
)

// bootSeconds is how long a fenced node may take to rejoin.
const bootSeconds = 1200

// prove implements fence_check --prove. It fences the local node last, because that ends this process.
func (c *command) prove(ctx context.Context, names []string) error {
	st, err1 := c.client.Status(ctx)
	active, err2 := c.client.Config(ctx, 0)
	report, err3 := c.client.Protection(ctx)
	doc, err4 := conf.Parse("cluster.conf", active.Text)
	if err1 != nil {
		return errors.New("cman is not running")
	} else if err := cmp.Or(err2, err3, err4); err != nil {
		return err
	}
	config, _ := doc.Config()
	tests, err := plannedTests(config, st, report, names)
	if err == nil && len(tests) == 0 {
		fmt.Fprintln(c.stdout, "No member has an unproven power method or watchdog. To test a node again, name it.")
	}
	for i, t := range tests {
		if t.node.ID == st.Local {
			fmt.Fprintln(c.stdout, "This node is next, which ends this session. When it is back, clustat --check shows the result.")
			if i+1 < len(tests) {
				fmt.Fprintf(c.stdout, "For its further methods, then run fence_check --prove %s on another node.\n", t.node.Name)
			}
		}
		if err := c.proveMethod(ctx, *t.node, t.method); err != nil {
			return fmt.Errorf("%s method %d: %w", t.node.Name, t.method.Index+1, err)
		}
	}
	return err
}

// realTest is the test of one method of a node.
type realTest struct {
	node   *conf.Node
	method wiring.Method
}

// plannedTests returns the tests of the named nodes, or else those of the methods that are in doubt.
func plannedTests(config *conf.Config, st cluster.Status, report cluster.Protection, names []string) ([]realTest, error) {
	var nodes []*conf.Node
	for _, name := range names {
		m, err := st.FindNode(name)
		switch n := config.NodeByID(m.ID); {
		case err != nil:
			return nil, err
		case n == nil || len(wiring.TestedMethods(config, *n)) == 0:
			return nil, fmt.Errorf("%s has no fence method that switches its power or waits for its watchdog", name)
		case !slices.Contains(nodes, n):
			nodes = append(nodes, n)
		}
	}
	if len(names) == 0 {
		for i := range config.Nodes {
			nodes = append(nodes, &config.Nodes[i])
		}
	}
	var others, own []realTest
	for _, n := range nodes {
		for _, m := range wiring.TestedMethods(config, *n) {
			noDevice := m.Watchdog && report.HasDefect(n.Name, cluster.DefectWatchdog)
			switch {
			case noDevice && len(wiring.PowerMethods(config, *n)) > 0, len(names) == 0 && !doubted(report, n.Name, m):
			case n.ID == st.Local:
				own = append(own, realTest{n, m})
			default:
				others = append(others, realTest{n, m})
			}
		}
	}
	return append(others, own...), nil
}

func doubted(report cluster.Protection, node string, m wiring.Method) bool {
	if m.Watchdog {
		return slices.Contains(report.WatchdogUnproven, node) || report.HasDefect(node, cluster.DefectWatchdogTest)
	}
	return slices.Contains(report.FenceUnproven, node) || report.HasDefect(node, cluster.DefectWiring)
}

func (c *command) proveMethod(ctx context.Context, n conf.Node, m wiring.Method) error {
	how := "fencing the node"
	if m.Watchdog {
		how = "letting its watchdog expire"
	}
	fmt.Fprintf(c.stdout, "Testing %s method %d by %s, unless a guest could be harmed.\n", n.Name, m.Index+1, how)
	a, err := c.client.ProveFencing(ctx, wire.ProofRequest{Node: n.Name, Method: m.Index + 1})
	if err != nil || a.Problem != "" {
		return cmp.Or(err, errors.New(a.Problem))
	}
	if a.Detail != "" {
		fmt.Fprintln(c.stdout, a.Detail)
	}
	fmt.Fprintf(c.stdout, "Proven. Waiting for %s to rejoin; switch it on if it stays off.\n", n.Name)
	for range bootSeconds {
		if err := wait.Sleep(ctx, c.second); err != nil {
			return err
		}
		st, err := c.client.Status(ctx)
		rejoined := err == nil && st.Member(n.ID).Manager && st.Member(n.ID).Capacity != nil
		if rejoined && len(st.InactiveOnDisk())+len(st.Fencing) == 0 {
			fmt.Fprintf(c.stdout, "%s has rejoined.\n", n.Name)
			return nil
		}
	}
	return errors.New("the node has not rejoined; start it, and repeat this command")
}
