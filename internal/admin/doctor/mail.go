package doctor

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"fangnetz/internal/host/alert"
	"fangnetz/internal/model/cluster"
)

const (
	mailCheck = "mail"
	// scriptsFact has each script of a node by its name below alert.Dir. The value is takesMessages or takesEvents.
	scriptsFact                = "alert scripts"
	takesMessages, takesEvents = "messages", "events"

	startNotifier = "systemctl enable --now cmannotifyd"
)

// mail checks that a node with alert scripts can deliver through them.
func mail(_ context.Context, h *host, out *notes) error {
	var paths []string
	for _, dir := range append([]string{alert.Dir}, h.glob(alert.Dir+"/*")...) {
		found, err := alert.Scripts(h.path(dir))
		if err != nil && !errors.Is(err, syscall.ENOTDIR) {
			return err
		}
		paths = append(paths, found...)
	}
	out.fact(mailCheck, "checked", "yes") // a node with release 0.8 reports no scripts, whether it has any or not
	for _, path := range paths {
		name := strings.TrimPrefix(path, h.path(alert.Dir)+"/")
		kind, report := takesEvents, out.advise // the exit status of such a script need not mean a failure
		if alert.TakesMessages(path) {
			kind, report = takesMessages, out.warn
		}
		out.fact(scriptsFact, name, kind)
		if f, failed := (alert.Results{StateDir: h.path(h.StateDir)}).Failure(name); failed {
			report("cmannotifyd --test # shows the script's output; a success clears this finding",
				"the last delivery through %s failed at %s: %s", filepath.Join(alert.Dir, name), f.At.Format(time.DateTime), f.Error)
		}
	}
	switch {
	case len(paths) == 0:
	case !h.runs("cmannotifyd"):
		out.warn(startNotifier, "cmannotifyd is not running, so the node delivers no alerts")
	case h.exists("/run/systemd/system") && !h.starts("cmannotifyd"):
		out.warn(startNotifier, "cmannotifyd does not start at boot, so the node delivers no alerts after a power failure or fencing")
	}
	return nil
}

// missingScripts names the nodes that have no alert script although another has one, and those that lack a script for
// messages. A script for events may be on one node by design, because each copy reports the whole cluster. Its absence is
// therefore only advice.
func missingScripts(all []cluster.Examination) (found []cluster.Finding) {
	for _, e := range all {
		if e.Facts[mailCheck] == nil {
			continue
		}
		own := e.Facts[scriptsFact]
		source := map[string]string{} // a node that has the script, by the script's name
		forMessages := map[string]bool{}
		for _, other := range slices.Backward(all) {
			for name, kind := range other.Facts[scriptsFact] {
				if needed := len(own) == 0 || kind == takesMessages; needed && own[name] == "" {
					source[name] = other.Node
					forMessages[name] = forMessages[name] || kind == takesMessages
				}
			}
		}
		for _, name := range slices.Sorted(maps.Keys(source)) {
			path := filepath.Join(alert.Dir, name)
			copyScript := fmt.Sprintf("mkdir -p %s; scp -p %s %s", cluster.ShellWord(filepath.Dir(path)), cluster.ShellWord(source[name]+":"+path), cluster.ShellWord(path))
			command := copyScript + "; " + startNotifier + "; cmannotifyd --test"
			if name == "mail" {
				command += " # or repeat ccs --setmail"
			}
			severity := cluster.FoundAdvice
			if forMessages[name] {
				severity = cluster.FoundWarning
			}
			found = append(found, cluster.Finding{Severity: severity, Node: e.Node, Check: mailCheck,
				Text:    fmt.Sprintf("the node cannot deliver alerts through %s: %s has that script, but here it is missing or not executable", path, source[name]),
				Command: command})
		}
	}
	return found
}
