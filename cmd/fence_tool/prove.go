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
	if len(names) == 0 {
		names = doubtedNodes(report)
	}
	var others, own []*conf.Node
	for _, name := range names {
		m, err := st.FindNode(name)
		switch n := config.NodeByID(m.ID); {
		case err != nil:
			return err
		case n == nil || len(wiring.PowerMethods(config, *n)) == 0:
			return fmt.Errorf("%s has no fence method that switches its power", name)
		case n.ID == st.Local:
			own = []*conf.Node{n}
		case !slices.Contains(others, n):
			others = append(others, n)
		}
	}
	if len(names) == 0 {
		fmt.Fprintln(c.stdout, "No member has an unproven power method. To test a node again, name it.")
	}
	for _, n := range append(others, own...) {
		if n.ID == st.Local {
			fmt.Fprintln(c.stdout, "This node is next, which ends this session. When it is back, clustat --check shows the result.")
		}
		for _, m := range wiring.PowerMethods(config, *n) {
			if err := c.proveMethod(ctx, *n, m); err != nil {
				return fmt.Errorf("%s method %d: %w", n.Name, m.Index+1, err)
			}
		}
	}
	return nil
}

func doubtedNodes(report cluster.Protection) []string {
	names := report.FenceUnproven
	for _, d := range report.Defects {
		if d.Kind == cluster.DefectWiring {
			names = append(names, d.Node)
		}
	}
	return names
}

func (c *command) proveMethod(ctx context.Context, n conf.Node, m wiring.Method) error {
	fmt.Fprintf(c.stdout, "Testing %s method %d by fencing the node, unless a guest could be harmed.\n", n.Name, m.Index+1)
	a, err := c.client.ProveFencing(ctx, wire.ProofRequest{Node: n.Name, Method: m.Index + 1})
	if err != nil || a.Problem != "" {
		return cmp.Or(err, errors.New(a.Problem))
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
