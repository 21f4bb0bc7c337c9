//go:build cgo

// Cmand is the cluster daemon. It provides membership, quorum, configuration, fencing and the
// resource manager, which RHCS split between cman, ccsd, fenced and rgmanager.
//
// It runs in the foreground and logs to standard error, or to the journal under systemd. The exit
// status is 0 after a clean stop or restart, 1 if it cannot start or continue, 64 for a usage
// error, and 78 for a configuration error.
package main

import (
	"os"

	"fangnetz/internal/cmand/app"
)

func main() { os.Exit(app.Run(os.Args, os.Stdout, os.Stderr)) }
