package main

import (
	"testing"

	"fangnetz/internal/testing/wiretest"
)

func TestLostOutput(t *testing.T) {
	t.Chdir(t.TempDir())
	wiretest.FullDisk(t, run, nil, "ccs -f c --createcluster a", "ccs -f c --addnode n1", "ccs -f c --getconf --incversion")
	wiretest.FullDisk(t, run, []string{"ccs --help", "ccs -f c --getconf", "ccs -f c --getversion", "ccs -f c --lsnodes", "ccs -f c --getschema"})
}
