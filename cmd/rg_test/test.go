package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"syscall"

	"fangnetz/internal/host/resource"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/getopt"
)

// parse parses the file that args[0] names. On failure, it prints the error and returns false.
func (c *command) parse(args []string) (*conf.Editor, bool) {
	// If no file is named, RHCS printed "(null)" as the file name, and libxml2 printed "NULL".
	file, shown, missing := "", "(null)", "NULL"
	if len(args) > 0 {
		file, shown, missing = args[0], args[0], args[0]
	}
	text, err := conf.ReadFile(file)
	switch {
	case errors.Is(err, conf.ErrTooLarge), errors.Is(err, conf.ErrIrregular):
		fmt.Fprintf(c.stderr, "rg_test: %v\n", err)
		fmt.Fprintf(c.stdout, "Error parsing %s\n", shown)
		return nil, false
	case errors.Is(err, syscall.EISDIR):
		fmt.Fprintln(c.stderr, "I/O error : Is a directory")
	case err != nil:
		fmt.Fprintf(c.stderr, "I/O warning : failed to load external entity \"%s\"\n", missing)
		fmt.Fprintf(c.stdout, "Error parsing %s\n", shown)
		return nil, false
	}
	editor, err := conf.Edit(file, text)
	if err != nil {
		io.WriteString(c.stderr, conf.Complaints(file, text, err))
		fmt.Fprintf(c.stdout, "Error parsing %s\n", shown)
		return nil, false
	}
	return editor, true
}

// tree builds the resource tree and prints the problems found in it.
func (c *command) tree(file *conf.Editor) *resource.Tree {
	tree := resource.Reader{Agents: c.agents, Release: c.compat.release}.Read(file.Root())
	for _, n := range tree.Notes {
		fmt.Fprintln(c.stdout, n)
	}
	return tree
}

// test prints a configuration or runs an operation. In args, the file name may be followed by the
// operation, the resource's type and name and, for migrate, the target node.
func (c *command) test(ctx context.Context, args []string, noop bool) int {
	c.progress("Running in test mode.")
	file, ok := c.parse(args)
	if !ok {
		return 0
	}
	if !c.load(ctx) {
		return 1
	}
	tree := c.tree(file)
	if len(args) > 1 {
		if len(args) < 4 {
			return 0
		}
		used := 4
		if args[1] == "migrate" {
			used = min(5, len(args))
		}
		if !noop && getopt.Surplus(args, used, "rg_test test "+strings.Join(args[:used], " ")).Refused(c.stderr, "rg_test") {
			return 1
		}
		return c.operate(ctx, tree, args[1:], noop)
	}
	c.count()
	if len(tree.Resources) > 0 {
		fmt.Fprintln(c.stdout, "=== Resources List ===")
		c.resources(tree)
	}
	if len(tree.Groups) > 0 {
		fmt.Fprintln(c.stdout, "=== Resource Tree ===")
		c.printTrees(tree.Groups, "")
	}
	root := file.Root()
	rm, ok := root.First("rm")
	if !ok || root.Name() != "cluster" {
		rm = conf.New("rm").Root()
	}
	c.domains(root, rm)
	c.events(root, rm)
	return 0
}

// delta prints two configurations, and what stops and starts when the second replaces the first.
func (c *command) delta(ctx context.Context, args []string) int {
	if len(args) == 0 {
		io.WriteString(c.stdout, "Operation requires two arguments\n"+deltaUsage)
		return failed
	}
	c.progress("Running in resource tree delta test mode.")
	first, ok := c.parse(args)
	if !ok || !c.load(ctx) {
		return 1
	}
	old := c.tree(first)
	second, ok := c.parse(args[1:])
	if !ok {
		return 1
	}
	next := c.tree(second)
	resource.Compare(old, next)
	fmt.Fprintln(c.stdout, "=== Old Resource List ===")
	c.resources(old)
	fmt.Fprintln(c.stdout, "=== New Resource List ===")
	c.resources(next)
	fmt.Fprintln(c.stdout, "=== Old Resource Tree ===")
	c.printTrees(old.Groups, "")
	fmt.Fprintln(c.stdout, "=== New Resource Tree ===")
	c.printTrees(next.Groups, "")
	c.transition(old, next)
	return 0
}
