package main

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"fangnetz/internal/model/conf"
)

// show prints one part of a configuration, given its root element.
type show func(w io.Writer, root conf.Element, q options) error

// list prints one part of the file that q names (docs/dev/rhcs/ccs_tool.md, "Listing commands").
func (c *command) list(q options, show show) int {
	draft, status := c.open(q.config)
	if draft == nil {
		return status
	}
	if err := show(c.stdout, draft.Root(), q); err != nil {
		return c.fail(err)
	}
	return 0
}

// text returns an attribute's value, or "(null)" if it is missing, as glibc's printf prints it.
func text(e conf.Element, key string) string {
	return or(e, key, "(null)")
}

func or(e conf.Element, key, otherwise string) string {
	if v, ok := e.Attr(key); ok {
		return v
	}
	return otherwise
}

// integer returns an attribute as an integer, or 0 if it is not a number. A missing attribute takes the given
// default.
func integer(e conf.Element, key, otherwise string) int {
	return conf.Atoi(or(e, key, otherwise))
}

// properties prints the attributes of e on one line, omitting those listed in the last argument. It prints
// nothing if no attribute remains.
func properties(w io.Writer, heading string, e conf.Element, but ...string) {
	var words strings.Builder
	for _, a := range e.Attrs() {
		if !slices.Contains(but, a.Key) {
			fmt.Fprintf(&words, " %s=%s", a.Key, a.Value)
		}
	}
	if words.Len() > 0 {
		fmt.Fprintf(w, "%s%s\n", heading, words.String())
	}
}

func clusterLine(w io.Writer, root conf.Element) {
	fmt.Fprintf(w, "\nCluster name: %s, config_version: %s\n\n", text(root, "name"), text(root, "config_version"))
}

// lsNode lists the nodes, each with the first device of its first method.
func lsNode(w io.Writer, root conf.Element, q options) error {
	clusterLine(w, root)
	nodes, err := section(root, "clusternodes", q.config, "in ")
	if err != nil {
		return err
	}
	if multicast, ok := root.First("cman", "multicast"); ok {
		fmt.Fprintf(w, "Multicast address for cluster: %s\n\n", text(multicast, "addr"))
	}
	fmt.Fprintln(w, "Nodename                        Votes Nodeid Fencetype")
	for _, n := range nodes.All("clusternode") {
		device, fenced := n.First("fence", "method", "device")
		name := ""
		if fenced {
			name = or(device, "name", "")
		}
		fmt.Fprintf(w, "%s %3d  %3d    %s\n", left(text(n, "name"), 32), integer(n, "votes", "1"), integer(n, "nodeid", "0"), name)
		if !q.has('v') {
			continue
		}
		if alt, ok := n.First("altname"); ok {
			fmt.Fprintf(w, " altname name=%s", text(alt, "name"))
			for _, a := range alt.Attrs() {
				if a.Key != "name" {
					fmt.Fprintf(w, " %s=%s", a.Key, a.Value)
				}
			}
			fmt.Fprintln(w)
		}
		properties(w, "  Node properties: ", n, "name", "votes", "nodeid")
		if fenced {
			properties(w, "  Fence properties: ", device, "name", "agent")
		}
	}
	return nil
}

// serviceRow prints the line for one service. autostart is the value to show if that attribute is
// missing.
func serviceRow(w io.Writer, s conf.Element, autostart string) {
	fmt.Fprintf(w, "%s       %3d       %3d %s\n", left(text(s, "name"), 32), integer(s, "autostart", autostart),
		integer(s, "exclusive", "0"), or(s, "recovery", "-"))
}

// table returns a show function that prints a row for each element at a path, such as rm/resources/ip.
func table(path, heading string, row func(w io.Writer, e conf.Element, q options)) show {
	return func(w io.Writer, parent conf.Element, q options) (err error) {
		names := strings.Split(path, "/")
		for _, name := range names[:len(names)-1] {
			if parent, err = section(parent, name, q.config, "in "); err != nil {
				return err
			}
		}
		fmt.Fprintln(w, heading)
		for _, e := range parent.All(names[len(names)-1]) {
			row(w, e, q)
		}
		return nil
	}
}

// serviceTable returns a show function that prints the cluster's name and a table of the services of one
// type.
func serviceTable(element string, row func(w io.Writer, e conf.Element, q options)) show {
	return func(w io.Writer, root conf.Element, q options) error {
		clusterLine(w, root)
		return table("rm/"+element, "Name                             Autostart Exclusive Recovery", row)(w, root, q)
	}
}

var lsFence = table("fencedevices/fencedevice", "Name             Agent", func(w io.Writer, d conf.Element, q options) {
	fmt.Fprintf(w, "%s %s\n", left(text(d, "name"), 16), text(d, "agent"))
	if q.has('v') {
		properties(w, "  Properties: ", d, "name", "agent")
	}
})

var lsService = serviceTable("service", func(w io.Writer, s conf.Element, _ options) {
	// RHCS shows 0 for a missing autostart attribute, although such a service starts automatically.
	serviceRow(w, s, "0")
})

// lsVM lists the VMs in the format of lsservice. -v adds their other attributes.
var lsVM = serviceTable("vm", func(w io.Writer, vm conf.Element, q options) {
	serviceRow(w, vm, "1")
	if q.has('v') {
		properties(w, "  Properties: ", vm, "name", "autostart", "exclusive", "recovery")
	}
})

var lsScript = table("rm/resources/script", "Name             Path", func(w io.Writer, s conf.Element, _ options) {
	fmt.Fprintf(w, "%s %s\n", left(text(s, "name"), 16), text(s, "file"))
})

var lsIP = table("rm/resources/ip", "IP", func(w io.Writer, ip conf.Element, _ options) {
	fmt.Fprintln(w, text(ip, "address"))
})

var lsFS = table("rm/resources/fs", "Name             Type  FUS Device              Mountpoint", func(w io.Writer, fs conf.Element, _ options) {
	fmt.Fprintf(w, "%s %s %s%s%s %s %s\n", cut(fs, "name", 16), cut(fs, "fstype", 5),
		star(fs, "force_fsck"), star(fs, "force_unmount"), star(fs, "self_fence"), cut(fs, "device", 19), text(fs, "mountpoint"))
})

var lsFDomains = table("rm/failoverdomains/failoverdomain", "Name             OR Nodes", func(w io.Writer, d conf.Element, _ options) {
	var names []string
	for _, n := range d.All("failoverdomainnode") {
		names = append(names, text(n, "name"))
	}
	fmt.Fprintf(w, "%s %s%s %s\n", cut(d, "name", 16), star(d, "ordered"), star(d, "restricted"), strings.Join(names, ","))
})

// star returns "*" if an attribute is a nonzero number, and a space otherwise.
func star(e conf.Element, key string) string {
	if integer(e, key, "0") != 0 {
		return "*"
	}
	return " "
}

// left pads s with spaces on the right to width bytes.
func left(s string, width int) string {
	return s + strings.Repeat(" ", max(0, width-len(s)))
}

// cut returns an attribute's value, padded or truncated to width bytes. As in glibc's printf, a missing
// value is "(null)" if that fits completely, and blank otherwise.
func cut(e conf.Element, key string, width int) string {
	s := text(e, key)
	if _, ok := e.Attr(key); !ok && width < len(s) {
		s = ""
	}
	return left(s[:min(len(s), width)], width)
}
