package confcheck

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"fangnetz/internal/model/conf"
)

// plainProgram matches an absolute path or a name that the shell takes literally.
var plainProgram = regexp.MustCompile(`^(/[\w./+-]+|\w[\w.+-]*)$`)

// shellWords are the keywords and built-in commands of bash that can begin a command.
var shellWords = strings.Fields(`alias builtin case cd command compgen coproc declare echo eval exec exit export false for function hash if kill
	let mapfile printf pushd read readarray readonly set shopt source test time trap true type typeset ulimit umask unset until wait while`)

// MissingPrograms advises of each ready_program and status_program that this host cannot run. It runs nothing.
func MissingPrograms(doc *conf.Document, c *conf.Config) (faults conf.Faults) {
	for _, s := range c.Services {
		if s.VM == nil {
			continue
		}
		for _, check := range [][2]string{{"ready_program", s.Guest().ReadyProgram}, {"status_program", s.VM.StatusProgram}} {
			if program := missingProgram(check[1]); program != "" {
				text := fmt.Sprintf("the %s of %s, %s, is missing or not executable on this host; correct the name, or install it on every node", check[0], s.FullName(), program)
				faults = append(faults, doc.FaultAt(conf.Advice, "vm", "name", s.Name, c.Secrets.Redact(text)))
			}
		}
	}
	return faults
}

// missingProgram returns the first word of a shell command if that is certain to fail, and otherwise "".
func missingProgram(command string) string {
	name := strings.TrimSuffix(conf.ProgramName(command), ";")
	ownPath := !filepath.IsAbs(name) && strings.Contains(command, "PATH=")
	if !plainProgram.MatchString(name) || slices.Contains(shellWords, name) || ownPath {
		return ""
	}
	if _, err := exec.LookPath(name); err == nil {
		return ""
	}
	return name
}

// programs is MissingPrograms for an update. It marks the advice that the active configuration `now` does not get.
func programs(p Proposal, c, now *conf.Config) conf.Faults {
	var old conf.Faults
	if now != nil {
		old = MissingPrograms(p.Active, now)
	}
	faults := MissingPrograms(p.Next, c)
	for i, f := range faults {
		faults[i].New = !slices.ContainsFunc(old, func(o conf.Fault) bool { return o.Message == f.Message })
	}
	return faults
}
