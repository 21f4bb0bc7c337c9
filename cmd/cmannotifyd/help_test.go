package main

import (
	"testing"

	"fangnetz/internal/testing/wiretest"
)

func TestHelpCoversEveryOption(t *testing.T) {
	wiretest.Help(t, run, "cmannotifyd", letters, "test")
}
