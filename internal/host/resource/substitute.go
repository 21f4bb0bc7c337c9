package resource

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"

	"fangnetz/internal/model/conf"
)

// path is where the programs of the system are.
const path = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// substitutes do what the agents would that are not installed (services, "What
// the agents do"), by action. They look for themselves whether it was done.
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

// substitute carries a call out without an agent of the original's.
func (g Program) substitute(ctx context.Context, c Call) error {
	do := substitutes[c.Type]
	if h, ok := heartbeats[c.Type]; ok && do == nil {
		do = func(t *task) error { return t.heartbeat(h) }
	}
	if ocfProvider(c.Program) != "" {
		do = (*task).installedOCF
	}
	if do == nil {
		return &AgentError{Call: c, Code: notInstalled, Cause: "no agent for " + c.Type + " is installed in " + Folder, Refused: true}
	}
	if c.Limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, c.Limit, errLimit)
		defer cancel()
	}
	t := &task{Program: g, ctx: ctx, call: c}
	err := g.endEarlier(c.Resource) // what looks for itself runs no program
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

// task is a call that is carried out with programs of the system.
type task struct {
	Program
	ctx  context.Context
	call Call
	held bool // a stop has found its volume mounted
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

// on reads a switch as the agents did.
func (t *task) on(name string) bool { return conf.IsYes(t.attr(name)) }

// dmesgHint is what mount(8) adds to each failure.
const dmesgHint = " dmesg(1) may have more information after failed mount system call."

// fail is a failure with an exit status of the agents', told in one line: programs
// that are quoted say more.
func (t *task) fail(code int, format string, args ...any) error {
	return &AgentError{Call: t.call, Code: code, Cause: strings.ReplaceAll(oneLine(fmt.Sprintf(format, args...)), dmesgHint, "")}
}

// refuse is a failure before anything was begun.
func (t *task) refuse(code int, format string, args ...any) error {
	err := t.fail(code, format, args...)
	if failed, ok := errors.AsType[*AgentError](err); ok {
		failed.Refused = true
	}
	return err
}

// run runs a program and returns what it printed, also when it failed.
func (t *task) run(program string, args ...string) (string, error) {
	for dir := range strings.SplitSeq(path, ":") {
		if found, err := exec.LookPath(dir + "/" + program); err == nil {
			program = found
			break
		}
	}
	out, err := t.output(t.ctx, t.call, []string{"PATH=" + path, "LC_ALL=C"}, program, args...)
	if err == nil && len(out) > maxOutput { // its beginning may be lost
		return "", t.fail(1, "%s printed more than %d bytes", program, maxOutput)
	}
	return strings.TrimSpace(out), err
}

// What looks at a file on a disk that hangs does so for ever. So file and read run programs, whose
// time is limited.

// file returns the numbers of a file or folder.
func (t *task) file(name string) (string, error) {
	out, err := t.run("stat", "--dereference", "--format=%d:%i", "--", name)
	if err == nil && !inodeLine.MatchString(out) {
		return "", t.fail(1, "%v", unparsable("stat", out))
	}
	return out, err
}

// read returns the text of a file.
func (t *task) read(name string) (string, error) { return t.run("cat", "--", name) }
