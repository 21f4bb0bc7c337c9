// Mkqdisk creates and lists quorum disks (mkqdisk(8)).
//
// Listings, usage and the prompt go to stdout. Status blocks and errors go to stderr.
//
// Exit status: 0 on success or if the prompt is declined, 1 for a usage error, and 255 if the
// label is not found or the device cannot be initialized.
package main

import (
	"context"
	"fmt"
	"io"
	"os"

	"fangnetz/internal/host/qdisk"
	"fangnetz/internal/sys/getopt"
)

const (
	usage      = "usage: mkqdisk -L | -f <label> | -c <device> -l <label>"
	exitFailed = 255
)

type command struct {
	stdin          io.Reader
	stdout, stderr io.Writer
	scan           func() []qdisk.Found
}

func main() { os.Exit(command{os.Stdin, os.Stdout, os.Stderr, new(qdisk.Scanner).Scan}.run(os.Args)) }

func (c command) run(args []string) int {
	c.stdout = getopt.Checked(c.stdout)
	return getopt.Run(&help, args, c.stdout, c.stderr, func(_ context.Context, args []string) int {
		fmt.Fprint(c.stdout, "mkqdisk v3.1.8\n\n")
		const letters = "Ldf:c:l:h"
		given, value := map[byte]bool{}, map[byte]string{}
		for o, err := range getopt.Parse(args[1:], letters) {
			if err != nil {
				fmt.Fprintf(c.stderr, "mkqdisk: %v\n", err)
				fmt.Fprintln(c.stdout, usage)
				return 1
			}
			given[o.Letter], value[o.Letter] = true, o.Arg
		}
		switch {
		case given['h']:
			fmt.Fprintln(c.stdout, usage+" [-d]")
		case given['L']:
			c.list(func(string) bool { return true }, given['d'])
		case given['f']:
			if !c.list(func(label string) bool { return label == value['f'] }, given['d']) {
				return exitFailed
			}
		case !given['c'] && !given['l']:
			fmt.Fprintln(c.stdout, usage)
			return 1
		case value['c'] == "" || value['l'] == "":
			fmt.Fprintln(c.stdout, "Both a device and a label are required")
			return 1
		case getopt.Slip{Words: value[0], Form: "mkqdisk -c DEVICE -l LABEL"}.Refused(c.stderr, args[0]),
			getopt.Overridden(getopt.Parse(args[1:], letters), "").Refused(c.stderr, args[0]):
			return 1
		default:
			getopt.Changing(c.stdout)
			if err := c.create(value['c'], value['l']); err != nil {
				fmt.Fprintf(c.stderr, "mkqdisk: %v\n", err)
				return exitFailed
			}
		}
		return 0
	})
}
