package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"strings"

	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/getopt"
)

const (
	dumpLetters = "rhV"
	dumpUsage   = "Usage: ccs_config_dump [-r] [-h] [-V]\n"
)

var dumpHelp = getopt.Help{
	Name:    "ccs_config_dump",
	Summary: "print the active configuration as XML",
	Usage:   []string{"[-r]"},
	Options: []getopt.Item{
		{"-r", "ignore COROSYNC_DEFAULT_CONFIG_IFACE, which selects a file instead"},
		{"-V", "print the version"},
		{"-h", "print a short usage message"},
	},
	Examples: []string{"ccs_config_dump >backup.conf"},
}

// dump implements the ccs_config_dump command.
func (c *command) dump(ctx context.Context, args []string) int {
	load := c.running
	if strings.HasPrefix(os.Getenv("COROSYNC_DEFAULT_CONFIG_IFACE"), "xmlconfig") {
		load = c.loaderFile
	}
	for opt, err := range getopt.Parse(args, dumpLetters) {
		switch {
		case err != nil:
			fmt.Fprintf(c.stderr, "ccs_config_dump: %v\nunknown option: ?\n", err)
			io.WriteString(c.stdout, dumpUsage)
			return 1
		case opt.Letter == 'h':
			io.WriteString(c.stdout, dumpUsage)
			return 0
		case opt.Letter == 'V':
			fmt.Fprintf(c.stdout, "ccs_config_dump %s\n", version)
			return 0
		case opt.Letter == 'r':
			load = c.running
		}
	}
	root, err := load(ctx)
	if err == nil {
		var text strings.Builder
		dumpElement(&text, root, "")
		_, err = fmt.Fprintf(c.stdout, "<?xml version=\"1.0\"?>\n%s", &text)
	}
	if err != nil {
		fmt.Fprintf(c.stderr, "ccs_config_dump: cannot dump the configuration: %v\n", err)
		return unable
	}
	return 0
}

// loaderFile parses the file that $COROSYNC_CLUSTER_CONFIG_FILE names, or else cluster.conf, as RHCS's
// xmlconfig loader did.
func (c *command) loaderFile(context.Context) (conf.Element, error) {
	file := cmp.Or(os.Getenv("COROSYNC_CLUSTER_CONFIG_FILE"), c.conf)
	text, err := conf.ReadFile(file)
	if err != nil {
		return conf.Element{}, err
	}
	doc, err := conf.Parse(file, text)
	if err != nil {
		return conf.Element{}, err
	}
	return doc.Root(), nil
}

var dumpEscapes = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;", `"`, "&quot;", "'", "&apos;",
	"\n", "&#10;", "\r", "&#13;", "\t", "&#9;")

func dumpElement(w *strings.Builder, e conf.Element, indent string) {
	w.WriteString(indent + "<" + e.Name())
	for _, a := range e.Attrs() {
		fmt.Fprintf(w, ` %s="%s"`, a.Key, dumpEscapes.Replace(a.Value))
	}
	children := e.Elements()
	if len(children) == 0 {
		w.WriteString("/>\n")
		return
	}
	w.WriteString(">\n")
	for _, child := range children {
		dumpElement(w, child, indent+"\t")
	}
	w.WriteString(indent + "</" + e.Name() + ">\n")
}
