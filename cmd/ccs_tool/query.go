package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/getopt"
)

const queryUsage = `Usage:

ccs_tool query [-n] <xpath query>

options
  -n     disable full XPath parsing
`

// The errors that RHCS printed for a query without a result.
var (
	errInvalid = errors.New("Invalid argument")  //lint:ignore ST1005 the C library's words
	errNoData  = errors.New("No data available") //lint:ignore ST1005 the C library's words
)

// query prints values from the active configuration (docs/dev/rhcs/ccs_tool.md, "query"). Given N paths, it
// prints the value of the first path N times, as RHCS did.
func (c *command) query(ctx context.Context, args []string) int {
	lite := false
	var paths []string
	for opt, err := range getopt.Parse(args, "n") {
		switch {
		case err != nil:
			fmt.Fprintf(c.stderr, "query: %v\n", err)
			fmt.Fprint(c.stderr, queryUsage)
			return 1
		case opt.Letter == 'n':
			lite = true
		case opt.Letter == 0:
			paths = append(paths, opt.Arg)
		}
	}
	if len(paths) == 0 {
		fmt.Fprint(c.stderr, queryUsage)
		return 1
	}
	root, err := c.running(ctx)
	if err != nil {
		fmt.Fprintln(c.stderr, "Unable to connect to ccs")
		return 1
	}
	for range paths {
		value, err := "", error(nil)
		if lite {
			value, err = selectLite(root, paths[0])
		} else {
			value, err = selectFull(root, paths[0])
		}
		if err != nil {
			if _, ok := err.(*badPath); ok {
				fmt.Fprintln(c.stderr, err)
				err = errInvalid
			}
			fmt.Fprintf(c.stderr, "Query failed: %v\n", err)
			return 255
		}
		fmt.Fprintln(c.stdout, value)
	}
	return 0
}

// running returns the root element of the active configuration. If cmand refuses the request, as it does for
// a user without permission, the result comes from the file cluster.conf instead.
func (c *command) running(ctx context.Context) (conf.Element, error) {
	running, err := c.client.Config(ctx, 0)
	text := running.Text
	if _, refused := errors.AsType[*wire.Refusal](err); refused {
		text, err = conf.ReadFile(c.conf)
	}
	if err != nil {
		return conf.Element{}, err
	}
	draft, err := conf.Edit(c.conf, text)
	if err != nil {
		return conf.Element{}, err
	}
	return draft.Root(), nil
}

// badPath is the error for an invalid XPath expression. Its messages match those of libxml2.
type badPath struct{ path string }

func (b *badPath) Error() string { return "XPath error : " + b.problem() }

// problem returns libxml2's message for the way in which the path is incomplete or invalid.
func (b *badPath) problem() string {
	var quote rune
	open := 0 // start of the unclosed predicate; 0 if there is none
	for i, c := range b.path {
		switch {
		case quote != 0:
			if c == quote {
				quote = 0
			}
		case c == '"' || c == '\'':
			quote = c
		case c == '[':
			open = i + 1
		case c == ']':
			open = 0
		}
	}
	switch {
	case quote != 0:
		return "Unfinished literal"
	case open > 0 && !strings.ContainsRune("[(=<>+|/@", rune(b.path[len(b.path)-1])):
		return "Invalid predicate"
	}
	return "Invalid expression"
}

// selectLite evaluates a path in the XPath subset that -n selects. The path names elements from the root
// down. Each step may have a predicate, [N] or [@attribute="value"], and child::*[N] matches any
// element. The last step is @attribute or child::*[N]. If several elements match a step, only the first
// is searched. If a step has several predicates, only the first applies.
func selectLite(root conf.Element, path string) (string, error) {
	steps, ok := splitPath(path)
	if !ok {
		return "", errInvalid
	}
	below := []conf.Element{root}
	for _, step := range steps[:len(steps)-1] {
		e, ok := pick(below, step)
		if !ok {
			return "", errInvalid
		}
		below, root = e.Elements(), e
	}
	last := steps[len(steps)-1]
	// If the last step has a predicate, RHCS treated it as child::*[N] whenever the step sorts after the
	// string "child::*", whatever its name.
	if _, place, ok := strings.Cut(last, "["); ok && last > anyChild {
		if e, ok := pick(below, anyChild+"["+place); ok {
			return e.Name() + "=", nil
		}
		return "", errInvalid
	}
	_, key, _ := strings.Cut(last, "@")
	switch v, ok := root.Attr(key); {
	case !ok || len(steps) == 1:
		return "", errInvalid
	case v == "":
		return "", errNoData
	default:
		return v, nil
	}
}

// anyChild is the path step that matches an element of any name.
const anyChild = "child::*"

// pick returns the first of elements that matches a path step.
func pick(elements []conf.Element, step string) (conf.Element, bool) {
	name, predicate, limited := strings.Cut(step, "[")
	predicate, _, closed := strings.Cut(predicate, "]")
	position, key, value := 1, "", ""
	if _, attr, ok := strings.Cut(predicate, "@"); ok && name != anyChild {
		var quoted string
		key, quoted, _ = strings.Cut(attr, "=")
		parts := strings.Split(quoted, `"`)
		if len(parts) < 3 {
			return conf.Element{}, false
		}
		value = parts[1]
	} else if limited {
		position = conf.Atoi(predicate)
	}
	if limited != closed {
		return conf.Element{}, false
	}
	for _, e := range elements {
		if e.Name() != name && (name != anyChild || !limited) {
			continue
		}
		if v, ok := e.Attr(key); key != "" && (!ok || v != value) {
			continue
		}
		if position--; position == 0 {
			return e, true
		}
	}
	return conf.Element{}, false
}

// splitPath splits an absolute path at the slashes that are not inside brackets.
func splitPath(path string) ([]string, bool) {
	var steps []string
	for {
		rest, ok := strings.CutPrefix(path, "/")
		if !ok || strings.HasPrefix(rest, "/") {
			return nil, false
		}
		end := strings.Index(rest, "/")
		if open := strings.Index(rest, "["); open >= 0 && open < end {
			closed := strings.Index(rest, "]")
			if closed < 0 {
				return nil, false
			}
			if end = strings.Index(rest[closed:], "/"); end < 0 {
				return nil, false
			}
			end += closed
		}
		if end < 0 {
			return append(steps, rest), true
		}
		steps, path = append(steps, rest[:end]), rest[end:]
	}
}
