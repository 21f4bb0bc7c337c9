package main

import (
	"testing"

	"fangnetz/internal/testing/wiretest"
)

func TestHelpCoversEveryOption(t *testing.T) {
	wiretest.Help(t, run, "fence_tool", toolLetters)
	wiretest.Help(t, run, "fence_node", nodeLetters)
	wiretest.Help(t, run, "fence_check", checkLetters, checkLong...)
	wiretest.Help(t, run, "group_tool", groupLetters)
}

func TestLostOutput(t *testing.T) {
	wiretest.FullDisk(t, run, []string{"fence_tool -V", "fence_node -h", "fence_check -h", "group_tool -V"})
}
