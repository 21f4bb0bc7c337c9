package getopt

import (
	"strings"
	"testing"
)

func TestRunsScript(t *testing.T) {
	for line, want := range map[string]bool{"-bash": false, "bash": false, "/bin/bash --rcfile x": false, "sh -ec ccs": false, "sudo ccs --stop": false,
		"/bin/sh ./nightly": true, "bash -eu nightly -c": true} {
		if runsScript(strings.Fields(line)) != want {
			t.Errorf("%s: want %v", line, want)
		}
	}
}
