package main

import (
	"flag"
	"testing"

	"fangnetz/internal/testing/wiretest"
)

var update = flag.Bool("update", false, "rewrite the scripts' goldens")

func TestMain(m *testing.M) {
	agentDir = "/nonexistent"
	wiretest.Main(m, "rg_test", main)
}

func TestScript(t *testing.T) { wiretest.Scripts(t, *update) }
