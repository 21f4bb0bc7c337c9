package resource

import (
	"io"
	"os"
	"path/filepath"
	"regexp"
)

// loadsShellFuncs matches a line that always sources ocf-shellfuncs from the agent's directory.
var loadsShellFuncs = regexp.MustCompile(`(?m)^(?:\.|source)\s.*dirname[^/\n]*/ocf-shellfuncs"?\s*$`)

// requireShellFuncs refuses to run an agent whose ocf-shellfuncs is missing. Bash would
// continue without the file, and "exit $OCF_ERR_GENERIC" would then report success.
func requireShellFuncs(c Call) error {
	library := filepath.Join(filepath.Dir(c.Program), "ocf-shellfuncs")
	if _, err := os.Stat(library); err == nil {
		return nil
	}
	agent, err := os.Open(c.Program)
	if err != nil {
		return nil // The attempt to run the agent will report this error.
	}
	defer agent.Close()
	if text, _ := io.ReadAll(io.LimitReader(agent, 64<<10)); !loadsShellFuncs.Match(text) {
		return nil
	}
	return &AgentError{Call: c, Code: notInstalled, Refused: true, Cause: library + " is missing; restore it from the fangnetz package"}
}
