package main

import (
	"testing"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/wiretest"
)

func TestOptionsAreTheSameEverywhere(t *testing.T) {
	wiretest.Options(t, "clustat", letters, long, compatOf(cluster.Release318).usage, "h", "check", "history", "json", "snmp", "watch")
}
