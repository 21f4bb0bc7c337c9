package getopt

import (
	"strings"
	"testing"
)

func TestKindOfCaller(t *testing.T) {
	for want, lines := range map[callerKind][]string{
		interactiveShell: {"-bash", "bash", "/bin/bash --rcfile x", "bash --norc -i", "bash --login", "-zsh", "fish", "sh -ic ccs", "bash -o vi", "bash -s x"},
		shellScript:      {"/bin/sh ./nightly", "bash -eu nightly -c", "bash -o pipefail nightly", "bash --norc nightly"},
		otherProgram:     {"sh -ec ccs", "bash -lc ccs", "python3", "python3 -i", "/usr/bin/perl nightly", "make", "sshd: root@pts/0", ""},
	} {
		for _, line := range lines {
			if got := kindOf(strings.Split(line, " "), true); got != want {
				t.Errorf("kindOf(%q) = %v; want %v", line, got, want)
			}
		}
	}
	if got := kindOf([]string{"bash"}, false); got != otherProgram {
		t.Errorf("a shell that reads a pipe is of kind %v; want %v", got, otherProgram)
	}
}
