package main

import (
	"testing"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/wiretest"
)

func TestOptionsAreTheSameEverywhere(t *testing.T) {
	wiretest.Options(t, "clusvcadm", letters, long, compatOf(cluster.Release318).usage, "h", "n", "abort", "console", "drain", "dry-run", "force", "maintenance", "rebalance", "sync", "undrain",
		"reboot", "cancel-reboot", "if-needed", "stop-vms", "no-wait", "hook-timeout", "boot-timeout", "hold", "hold-timeout", "move-disk", "disk", "to", "bandwidth",
		"pause", "resume", "reset", "force-off", "start", "shutdown", "stop", "restart", "relocate", "migrate", "freeze", "unfreeze", "enable", "disable")
}
