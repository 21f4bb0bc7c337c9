//go:build !cgo

// Without cgo, cmand lacks corosync's libraries and has only `cmand simulate`. That build needs nothing but Go.
package main

import (
	"errors"
	"fmt"
	"os"

	"fangnetz/internal/cmand/simulate"

	"github.com/urfave/cli/v2"
)

func main() {
	status := 1
	misused := func(err error) error {
		status = 64
		return err
	}
	refuse := func(*cli.Context) error {
		return misused(errors.New("this build has only cmand simulate, because it lacks cgo; run make build"))
	}
	app := &cli.App{
		Name: "cmand", Usage: "simulator of the cluster's decisions", HideHelpCommand: true,
		Commands: []*cli.Command{simulate.Command(os.Stdout, os.Stderr, misused)}, Action: refuse,
		OnUsageError: func(c *cli.Context, _ error, _ bool) error { return refuse(c) },
	}
	if err := app.Run(os.Args); err != nil {
		fmt.Fprintf(os.Stderr, "cmand: %v\n", err)
		os.Exit(status)
	}
}
