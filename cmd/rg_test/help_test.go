package main

import (
	"testing"

	"fangnetz/internal/testing/wiretest"
)

func TestHelpCoversEveryOption(t *testing.T) {
	wiretest.Help(t, run, "rg_test", "h")
}

func TestLostOutput(t *testing.T) {
	wiretest.FullDisk(t, run, []string{"rg_test noop ../../contrib/etc/cluster.conf.example"})
}
