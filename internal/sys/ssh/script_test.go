package ssh

import (
	"os/exec"
	"strings"
	"testing"

	"fangnetz/internal/testing/prereq"
)

func TestScriptPassesEveryLoginShell(t *testing.T) {
	const script = "read -r word\n[ ! -e /none ] && printf '%s\\n' \"$#$word!1\" 'a\\b'\nexit 3"
	for _, shell := range []string{"sh", "bash", "tcsh"} {
		prereq.Programs(t, shell)
		cmd := exec.Command(shell, "-c", Script(script))
		cmd.Stdin = strings.NewReader("in\n")
		if out, _ := cmd.CombinedOutput(); string(out) != "0in!1\na\\b\n" || cmd.ProcessState.ExitCode() != 3 {
			t.Errorf("%s: %q, %v", shell, out, cmd.ProcessState)
		}
	}
}
