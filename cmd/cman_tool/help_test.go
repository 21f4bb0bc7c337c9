package main

import (
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/wiretest"
)

func TestHelpCoversEveryOption(t *testing.T) {
	// As in RHCS, -f and -i are parsed and then rejected.
	letters := strings.NewReplacer("f", "", "i", "").Replace(compatOf(cluster.Release318).letters)
	text := wiretest.Help(t, run, "cman_tool", letters)
	for _, name := range operations {
		if !strings.Contains(text, "\n   "+name+" ") {
			t.Errorf("--help does not list the command %s", name)
		}
	}
}

func TestLostOutput(t *testing.T) {
	wiretest.FullDisk(t, run, []string{"cman_tool -V", "cman_tool -h"})
}
