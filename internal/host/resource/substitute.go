package resource

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"

	"fangnetz/internal/model/conf"
)

// path is the search path for system programs.
const path = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// substitutes holds the built-in agents, keyed by resource type. They are used if the RHCS agent is not
// installed (docs/dev/rhcs/services.md, "What the agents do"). They verify the result of each action themselves.
var substitutes = map[string]func(*task) error{
	"service":    func(*task) error { return nil },
	"script":     (*task).script,
	"ip":         (*task).address,
	"lvm":        (*task).logicalVolume,
	"fs":         (*task).mountDevice,
	"netfs":      (*task).mount,
	"clusterfs":  (*task).mountDevice,
	"bind-mount": (*task).mount,
	"nfsexport":  (*task).nfs,
	"apache":     (*task).apache,
	"samba":      (*task).samba,
	"smb":        (*task).samba,
	"tomcat-5":   (*task).tomcat,
	"tomcat-6":   (*task).tomcat,

	"oralistener": (*task).oracleListener,
}

// substitute performs one agent action, such as start, with a built-in or OCF agent instead of an RHCS agent.
func (g Program) substitute(ctx context.Context, c Call) error {
	do := substitutes[c.Type]
	if h, ok := heartbeats[c.Type]; ok && do == nil {
		do = func(t *task) error { return t.heartbeat(h) }
	}
	if ocfProvider(c.Program) != "" {
		do = (*task).installedOCF
	}
	if do == nil {
		return &AgentError{Call: c, Code: notInstalled, Cause: "no agent for " + c.Type + " is installed in " + AgentDir, Refused: true}
	}
	if c.Limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, c.Limit, errLimit)
		defer cancel()
	}
	t := &task{Program: g, ctx: ctx, call: c}
	// Kill any earlier agent of this resource that is still running. Program.spawn does that too, but a
	// built-in agent may never call it.
	err := g.endEarlier(c.Resource)
	if err != nil {
		err = &AgentError{Call: c, Code: -1, Cause: err.Error()}
	} else {
		err = do(t)
	}
	if err != nil && c.Action == "stop" {
		t.fence(err)
	}
	return err
}

// task is one action of a built-in agent on one resource. It works by running system programs.
type task struct {
	Program
	ctx     context.Context
	call    Call
	held    bool   // the stop has found the volume mounted
	mounted string // see task.keep
}

func (t *task) attr(name string) string { return t.call.attr(name) }

func (c Call) attr(name string) string {
	for _, a := range c.Attrs {
		if a.Key == name {
			return a.Value
		}
	}
	return ""
}

// on reports whether a boolean attribute is true, by the rules of the RHCS agents.
func (t *task) on(name string) bool { return conf.IsYes(t.attr(name)) }

// dmesgHint is the text that mount(8) appends to every error message.
const dmesgHint = " dmesg(1) may have more information after failed mount system call."

// fail returns an *AgentError with the given exit status. It joins the message into one line, because
// quoted program output can have several.
func (t *task) fail(code int, format string, args ...any) error {
	return &AgentError{Call: t.call, Code: code, Cause: strings.ReplaceAll(oneLine(fmt.Sprintf(format, args...)), dmesgHint, "")}
}

// refuse is like fail, but sets Refused, which means that nothing has been changed.
func (t *task) refuse(code int, format string, args ...any) error {
	err := t.fail(code, format, args...)
	if failed, ok := errors.AsType[*AgentError](err); ok {
		failed.Refused = true
	}
	return err
}

// run runs a program and returns its output, even if the program fails.
func (t *task) run(program string, args ...string) (string, error) {
	for dir := range strings.SplitSeq(path, ":") {
		if found, err := exec.LookPath(dir + "/" + program); err == nil {
			program = found
			break
		}
	}
	out, err := t.output(t.ctx, t.call, []string{"PATH=" + path, "LC_ALL=C"}, program, args...)
	if err == nil && len(out) > maxOutput { // the beginning of the output may be lost
		return "", t.fail(1, "%s printed more than %d bytes", program, maxOutput)
	}
	return strings.TrimSpace(out), err
}

// A system call on a hung disk blocks forever. The methods task.file and task.read therefore run programs,
// which have a timeout.

// file returns the device and inode numbers of a file or directory, as DEVICE:INODE.
func (t *task) file(name string) (string, error) {
	out, err := t.run("stat", "--dereference", "--format=%d:%i", "--", name)
	if err == nil && !inodeLine.MatchString(out) {
		return "", t.fail(1, "%v", unparsable("stat", out))
	}
	return out, err
}

// read returns the text of a file.
func (t *task) read(name string) (string, error) { return t.run("cat", "--", name) }
