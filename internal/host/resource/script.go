package resource

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

var (
	initDirs = []string{"/etc/init.d", "/etc/rc.d/init.d"}
	// unitDirs are the directories of systemd.unit(5) that hold native system units.
	unitDirs = []string{"/etc/systemd/system", "/run/systemd/system", "/run/systemd/generator",
		"/usr/local/lib/systemd/system", "/usr/lib/systemd/system", "/lib/systemd/system"}
)

// InitName returns NAME for a path such as /etc/init.d/NAME, and "" for any other path.
func InitName(file string) string {
	if !slices.Contains(initDirs, filepath.Dir(file)) {
		return ""
	}
	return strings.TrimSuffix(filepath.Base(file), ".service")
}

// unitFor returns the systemd unit that replaces a missing init script, or "". All paths are below the
// directory root. A dangling link counts as a script, because it may lead to shared storage.
func unitFor(root, file string) string {
	exists := func(path ...string) bool {
		_, err := os.Lstat(filepath.Join(root, filepath.Join(path...)))
		return !errors.Is(err, fs.ErrNotExist)
	}
	name := InitName(file)
	if name == "" || exists(file) {
		return ""
	}
	unit := name + ".service"
	template, _, isInstance := strings.Cut(name, "@")
	for _, dir := range unitDirs {
		if exists(dir, unit) || isInstance && exists(dir, template+"@.service") {
			return unit
		}
	}
	return ""
}

var (
	// redirects matches the libraries that hand an init script's actions to systemd.
	redirects = regexp.MustCompile(`(?m)^[^#\n]*(lsb/init-functions|init\.d/functions)|/init-d-script`)
	// sourced matches a command that reads another shell file.
	sourced = regexp.MustCompile(`(?m)^(?:[^#\n]*\s)?(?:\.|source)\s+"?(/[\w./+-]+)`)
	// hasStatus matches a script that implements the action status.
	hasStatus = regexp.MustCompile(`\bstatus['"]?\s*[)|]|/init-d-script`)
	// shellLine matches the first line of a shell script.
	shellLine = regexp.MustCompile(`^#! *(/\S*/(?:env +)?(?:ba|da|k)?sh(?: +-\w+)?) *\n`)
)

// skipRedirect makes those libraries run the script itself.
const skipRedirect = "SYSTEMCTL_SKIP_REDIRECT=1"

// scriptUnit returns the unit that answers for a script resource, or "", and the text of the script if it has both.
func (t *task) scriptUnit() (unit, text string) {
	file := t.attr("file")
	if unit := unitFor("/", file); unit != "" || missingFile("/run/systemd/system") != "" {
		return unit, ""
	}
	if target, _ := t.run("readlink", "--canonicalize", "--", file); InitName(target) == "" {
		return "", ""
	}
	if text, _ = t.read(file); !t.loadsRedirect(text, 2) {
		return "", ""
	}
	return strings.TrimSuffix(filepath.Base(file), ".sh") + ".service", text
}

// loadsRedirect reports whether a script loads such a library, through at most `depth` other files.
func (t *task) loadsRedirect(text string, depth int) bool {
	return redirects.MatchString(text) || depth > 0 && slices.ContainsFunc(sourced.FindAllStringSubmatch(text, -1), func(file []string) bool {
		text, err := t.read(file[1])
		return err == nil && t.loadsRedirect(text, depth-1)
	})
}

// script runs the file of a script resource, or the unit that answers for it. If that unit supervises no process,
// the state of the daemon comes from its members, or else from the script itself.
func (t *task) script() error {
	unit, text := t.scriptUnit()
	if unit == "" {
		return t.plainScript()
	}
	u := t.showUnit(unit)
	if u["LoadState"] == "not-found" && text != "" {
		_, _ = t.run("systemctl", "daemon-reload") // generates the unit of a new script
		if u = t.showUnit(unit); u["LoadState"] == "not-found" {
			return t.runScript(t.call.Action, skipRedirect)
		}
	}
	members := t.members(u)
	asksScript := !u.supervises() && len(members) == 0 && hasStatus.MatchString(text)
	runs := func() bool { return t.runScript("status", skipRedirect) == nil }
	switch t.call.Action {
	case "start":
		if asksScript && !runs() {
			_ = t.stopUnit(unit) // systemd would not start an active unit
		}
		if err := t.startUnits(append(members, unit)); err != nil || !asksScript {
			return err
		}
		return t.awaitDaemon(runs)
	case "stop":
		err := t.stopUnit(unit)
		for part := range strings.FieldsSeq(u["ConsistsOf"]) { // systemd stops them too, but does not wait
			err = cmp.Or(err, t.stopUnit(part))
		}
		if err == nil && asksScript && runs() {
			return t.runScript("stop", skipRedirect)
		}
		return err
	}
	if asksScript {
		return t.runScript("status", skipRedirect)
	}
	if t.call.Action == "status" && u.killed() {
		return t.fail(notRunning, "the main process of %s was killed", unit)
	}
	return t.checkUnits(append(members, unit))
}

// daemonTime is how long a started script may report that its daemon does not run. It is the default status interval.
const daemonTime = 30 * time.Second

func (t *task) awaitDaemon(runs func() bool) error {
	for deadline := time.Now().Add(daemonTime); !runs(); {
		if time.Now().After(deadline) || wait.Sleep(t.ctx, time.Second) != nil {
			return t.fail(1, "the script has started, but its action status finds no daemon")
		}
	}
	return nil
}

func (t *task) runScript(action string, env ...string) error {
	return t.exec(t.ctx, t.call, slices.Concat(t.call.Environment(), env, []string{"PATH=" + path}), t.attr("file"), action)
}

func (t *task) noteOfScript() string { return t.note("script " + t.call.Path) }

// plainScript runs a script that systemd does not answer for. It keeps a copy of a started shell script, with which
// it can stop the application after the loss of the script's disk.
func (t *task) plainScript() error {
	file, copied := t.attr("file"), t.noteOfScript()
	err := t.runScript(t.call.Action)
	switch {
	case t.StateDir == "":
	case err == nil && t.call.Action == "start":
		if text, err := t.read(file); err == nil && shellLine.MatchString(text) {
			_ = os.WriteFile(copied, []byte(text+"\n"), 0o600)
		}
	case t.call.Action == "stop":
		text, _ := os.ReadFile(copied)
		if shell := shellLine.FindSubmatch(text); err != nil && shell != nil && t.lost(file) {
			command := append(strings.Fields(string(shell[1])), "-c", ". "+cluster.ShellWord(copied), file, "stop")
			err = t.exec(t.ctx, t.call, append(t.call.Environment(), "PATH="+path), command[0], command[1:]...)
		}
		if err == nil {
			_ = os.Remove(copied)
		}
	}
	return err
}

// lost reports whether a file is known to be unreadable.
func (t *task) lost(file string) bool {
	_, err := t.read(file)
	return err != nil && t.ctx.Err() == nil
}
