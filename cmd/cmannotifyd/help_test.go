package main

import (
	"testing"

	"fangnetz/internal/testing/wiretest"
)

func TestHelpCoversEveryOption(t *testing.T) {
	wiretest.Help(t, run, "cmannotifyd", letters, "test")
}

func TestLostOutput(t *testing.T) {
	wiretest.FullDisk(t, run, []string{"cmannotifyd -V"})
}
