package resource

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

func writeScript(t *testing.T, file, text string) {
	t.Helper()
	if err := os.WriteFile(file, []byte(text), 0o755); err != nil {
		t.Fatal(err)
	}
}

func TestSiteAgentFailureIsReported(t *testing.T) {
	for _, interpreter := range []string{"/bin/bash", "/bin/sh -eu"} {
		dir := t.TempDir()
		c := Call{Resource: "site:a", Type: "site", Action: "stop", Program: dir + "/site.sh"}
		writeScript(t, c.Program, "#!"+interpreter+`
clulog() { return 1; }
. $(dirname $0)/ocf-shellfuncs
ocf_is_true Yes && ! ocf_is_true 0 && ocf_log error "$__OCF_ACTION" '100% refused'
exit $OCF_ERR_GENERIC
`)
		wants(t, "without the library", Program{}.Run(t.Context(), c), "ocf-shellfuncs is missing")
		shell(t, `cp ../../../contrib/agents/ocf-shellfuncs "$1"`, dir)
		wants(t, "with the library", Program{}.Run(t.Context(), c), "returned 1 (generic error): <error> stop 100% refused")
	}
}

func TestClulog(t *testing.T) {
	dir := t.TempDir()
	writeScript(t, dir+"/logger", "#!/bin/sh\nprintf '%s|' \"$@\"\n")
	agents, err := filepath.Abs("../../../contrib/agents")
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+agents+":"+os.Getenv("PATH"))
	for command, want := range map[string]string{
		`clulog -s 3 '-x $HOME *'`:           "-t|rgmanager|-p|local4.3|--|-x $HOME *|",
		`clulog -p 7 -n app -l 7 -s 7 a`:     "-t|app|--id=7|-p|local4.7|--|a|",
		`clulog -s 7 a`:                      "",
		`. ocf-shellfuncs; ocf_log warn a b`: "<warn> a b\n-t|rgmanager|-p|local4.4|--|[site] a b|",
	} {
		if got, err := exec.Command("bash", "-c", command, "site").CombinedOutput(); err != nil || string(got) != want {
			t.Errorf("%s: %q, %v; want %q", command, got, err, want)
		}
	}
}
