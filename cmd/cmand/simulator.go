//go:build !cgo

// Without cgo, cmand lacks corosync's libraries and has only `cmand simulate`. That build needs nothing but Go.
package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"

	"fangnetz/internal/cmand/simulate"

	"fangnetz/internal/sys/getopt"
	"github.com/urfave/cli/v2"
)

func main() {
	status, stdout := 1, getopt.Checked(os.Stdout)
	misused := func(err error) error {
		status = 64
		return err
	}
	refuse := func(*cli.Context) error {
		return misused(errors.New("this build has only cmand simulate, because it lacks cgo; run make build"))
	}
	app := &cli.App{
		Name: "cmand", Usage: "simulator of the cluster's decisions", HideHelpCommand: true, Writer: stdout,
		Commands: []*cli.Command{simulate.Command(stdout, os.Stderr, misused)}, Action: refuse,
		OnUsageError: func(c *cli.Context, _ error, _ bool) error { return refuse(c) },
	}
	if err := cmp.Or(app.Run(os.Args), getopt.Lost(stdout)); err != nil {
		fmt.Fprintf(os.Stderr, "cmand: %v\n", err)
		os.Exit(status)
	}
}
