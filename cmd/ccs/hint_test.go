package main

import (
	"os"
	"strings"
	"testing"
)

// A terminal gets hints on standard error. A script gets the same standard output and exit status, and no hint.
func TestHintsOnlyOnATerminal(t *testing.T) {
	r := newPair(t)
	text := r.active()
	for line, hint := range map[string]string{
		"--activate":                        "Nothing was done. To activate",
		"-h n2":                             "no action was given",
		"--lsnodes n2":                      "Ignored n2",
		"--lsnodes --activate":              "Ignored --activate",
		"--lsnodes -p x":                    "Ignored -p",
		"--lsnodes --votes 2":               "Ignored --votes",
		"-f file --incversion":              "No setting has changed",
		"-f file --settotem join=60":        "has removed token",
		"--addvm db":                        "vm:db added\nThe edit is not active yet",
		"--addvm db --activate":             "vm:db added (will be started, or left running if it already runs)\nThe configuration is active.\n",
		"--start":                           "cmand was already running",
		"--nosuchoption":                    "ccs --help",
		"--help":                            "--joinnode",
		"-f file --createcluster b -i":      "empty configuration",
		"-f file -h n2 --setconf":           "not active yet",
		"--change rm fault_timeout=60 --bm": "ccs --help",
	} {
		var status [2]int
		var stdout, stderr [2]string
		for i, terminal := range []bool{false, true} {
			r.terminal, r.history = terminal, []string{text}
			for _, file := range []string{"file", "n1/cluster.conf", "n2/cluster.conf"} {
				os.WriteFile(file, []byte(text), 0o600)
			}
			status[i], stdout[i], stderr[i] = r.ccs(t.Context(), "-i "+line)
		}
		if status[0] != status[1] || stdout[0] != stdout[1] || stderr[0] != "" || !strings.Contains(stderr[1], hint) {
			t.Errorf("ccs %s: exit statuses %v, output %.200q, standard error %.500q; want %q on a terminal only", line, status, stdout, stderr, hint)
		}
	}
}

func TestOptionsOfBMCsAreNoSlips(t *testing.T) {
	r := newPair(t)
	r.terminal = true
	for _, action := range []string{"--addbmc n1=192.0.2.1 n2=192.0.2.2", "--joinnode n3=192.0.2.3", "--setup c n1=192.0.2.1"} {
		_, stdout, stderr := r.ccs(t.Context(), action+" --bmc-user fence --redfish --ssl-insecure --password-file missing")
		if output := stdout + stderr; strings.Contains(output, "--bmc-user") || !strings.Contains(output, "missing") {
			t.Errorf("ccs %s prints %q; want only that the password file is missing", action, output)
		}
	}
}

func TestScriptIsWarnedOfDroppedSafetySettings(t *testing.T) {
	r := newPair(t)
	r.terminal = false
	os.WriteFile("file", []byte(r.active()), 0o600)
	for _, step := range []struct{ options, want string }{
		{"fault_timeout=90 status_poll_interval=5", "has removed shutdown_policy, remember_state, fault_fencing, failback_delay"},
		{"fault_timeout=60", ""},
		{"", "has removed fault_timeout"},
	} {
		status, stdout, stderr := r.ccs(t.Context(), "-i -f file --setrm "+step.options)
		if status != 0 || stdout != "" || !strings.Contains(stderr, step.want) || (stderr == "") != (step.want == "") {
			t.Errorf("--setrm %s: exit status %d, output %q, standard error %q; want %q", step.options, status, stdout, stderr, step.want)
		}
	}
}
