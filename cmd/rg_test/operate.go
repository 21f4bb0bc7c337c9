package main

import (
	"context"
	"fmt"
	"os"
	"slices"

	"fangnetz/internal/host/resource"
	"fangnetz/internal/sys/getopt"
)

// failed is the exit status if an agent's operation failed.
const failed = 255

// operate runs an operation on every occurrence of a resource in the tree, including its descendants. `words`
// holds the operation, the resource's type and its name.
func (c *command) operate(ctx context.Context, tree *resource.Tree, words []string, noop bool) int {
	verb, typ, name := words[0], words[1], words[2]
	c.agents = c.agents.WithOCF(typ)
	var found *resource.Resource
	if i := slices.IndexFunc(c.agents, func(t *resource.Type) bool { return t.Name == typ }); i >= 0 {
		found = tree.Find(c.agents[i], name)
	}
	if found == nil {
		fmt.Fprintf(c.stdout, "No resource %s of type %s found\n", name, typ)
		return 0
	}
	runner, err := c.runner(noop)
	if err != nil {
		fmt.Fprintf(c.stderr, "rg_test: %v\n", err)
		return 1
	}
	if !noop && verb != "status" {
		getopt.Changing(c.stdout)
	}
	switch verb {
	case "start":
		fmt.Fprintf(c.stdout, "Starting %s...\n", name)
		for _, p := range tree.Uses(found, resource.Up) {
			if err := runner.Start(ctx, p); err != nil {
				c.progress("rg_test: %v", err)
				fmt.Fprintf(c.stdout, "Failed to start %s\n", name)
				return failed
			}
		}
		fmt.Fprintf(c.stdout, "Start of %s complete\n", name)
	case "stop":
		fmt.Fprintf(c.stdout, "Stopping %s...\n", name)
		status := 0
		for _, p := range tree.Uses(found, resource.Down) {
			if err := runner.Stop(ctx, p); err != nil {
				c.progress("rg_test: %v", err)
				status = failed
			}
		}
		if status != 0 {
			return status
		}
		fmt.Fprintf(c.stdout, "Stop of %s complete\n", name)
	case "status":
		return c.status(ctx, runner, tree.Uses(found, resource.Up), name)
	case "migrate":
		target := "(null)"
		if len(words) > 3 {
			target = words[3]
		}
		fmt.Fprintf(c.stdout, "Migrating %s to %s...\n", name, target)
		for _, p := range tree.Uses(found, resource.Up) {
			if len(words) < 4 {
				return failed
			}
			if err := runner.Migrate(ctx, p, target); err != nil {
				c.progress("rg_test: %v", err)
				return failed
			}
		}
		fmt.Fprintf(c.stdout, "Migration of %s complete\n", name)
	}
	return 0
}

// status checks each occurrence of a resource in the tree. The exit status is the bitwise OR of the
// resource.Verdict values. It stops at the first failure that affects the whole service, and returns
// resource.Broken.
func (c *command) status(ctx context.Context, runner *resource.Runner, nodes []*resource.TreeNode, name string) int {
	fmt.Fprintf(c.stdout, "Checking status of %s...\n", name)
	var found resource.Verdict
	for _, p := range nodes {
		report := runner.Check(ctx, p)
		if report.Err != nil {
			c.progress("rg_test: %v", report.Err)
		}
		if found |= report.Verdict(); found&resource.Broken != 0 {
			found = resource.Broken
			break
		}
	}
	if found != 0 {
		fmt.Fprintf(c.stdout, "Status check of %s failed\n", name)
		return int(found)
	}
	fmt.Fprintf(c.stdout, "Status of %s is good\n", name)
	return 0
}

// runner returns a Runner that runs the agents or, if noop is set, only prints each action and resource.
func (c *command) runner(noop bool) (*resource.Runner, error) {
	// An empty path keeps the journal of resource operations in memory, so that cmand's journal is untouched.
	journal, err := resource.OpenJournal("")
	if err != nil {
		return nil, err
	}
	var agents resource.Program
	agents.Stdout, _ = getopt.Unwrap(c.stdout).(*os.File)
	agents.Stderr, _ = c.stderr.(*os.File)
	if !noop {
		return resource.NewRunner(agents.Run, journal), nil
	}
	return resource.NewRunner(func(_ context.Context, call resource.Call) error {
		fmt.Fprintf(c.stdout, "[%s] %s\n", call.Action, call.Resource)
		return nil
	}, journal), nil
}

// transition prints what stops and what starts when the configuration changes from `old` to `next`.
func (c *command) transition(old, next *resource.Tree) {
	show := func(action string, p *resource.TreeNode) {
		for _, name := range p.Plan(action) {
			fmt.Fprintf(c.stdout, "[%s] %s\n", action, name)
		}
	}
	fmt.Fprintln(c.stdout, "=== Operations (down-phase) ===")
	for _, p := range old.Groups {
		removed := p.Resource.Change.Stop
		if removed {
			fmt.Fprint(c.stdout, "[kill] ")
		}
		if removed && p.StaysRunning() {
			fmt.Fprintf(c.stdout, "[no-op] %s was removed from the config, but I am not stopping it.\n", p.Resource.FullName())
			continue
		}
		c.some(p, "CONDSTOP", func(p *resource.TreeNode) bool { return p.Change.Stop }, func(p *resource.TreeNode) bool {
			show("stop", p)
			return true
		})
	}
	fmt.Fprintln(c.stdout, "=== Operations (up-phase) ===")
	for _, p := range next.Groups {
		added := p.Resource.Change.Start && !p.Resource.Change.Reconfig
		if added {
			fmt.Fprint(c.stdout, "[init] ")
		}
		if added && p.StaysRunning() {
			fmt.Fprintf(c.stdout, "[noop] %s was added, but I am not initializing it\n", p.Resource.FullName())
			continue
		}
		if added {
			// The resource manager initializes a new service by stopping it.
			show("stop", p)
			continue
		}
		c.some(p, "CONDSTART", func(p *resource.TreeNode) bool { return p.Change.Start }, func(p *resource.TreeNode) bool {
			if p.Change.Reconfig {
				show("reconfig", p)
				return false
			}
			show("start", p)
			return true
		})
	}
}

// some walks the tree from p and calls `do` for each entry that `needed` selects. `do` returns true if it has
// also handled the entry's descendants. The walk uses RHCS's unusual order, in which a changed file system is
// stopped before the script that uses it.
func (c *command) some(p *resource.TreeNode, word string, needed, do func(*resource.TreeNode) bool) {
	if needed(p) {
		fmt.Fprintf(c.stdout, "Node %s - %s\n", p.Resource.FullName(), word)
		if do(p) {
			return
		}
	}
	for _, child := range p.Ordered(resource.Partial) {
		c.some(child, word, needed, do)
	}
}
