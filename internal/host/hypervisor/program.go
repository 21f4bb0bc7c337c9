package hypervisor

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"

	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/proc"
)

// askProgram runs the status_program of svc once, as a shell command in its own process group, with the
// timeout svc.VM.DeepTimeout. The error contains the exit status and the last line of output. It names the
// program but omits the arguments, which may contain a password.
func askProgram(ctx context.Context, svc conf.Service) error {
	return runCheck(ctx, svc, "status_program", svc.VM.StatusProgram)
}

// runCheck is like askProgram for the command of any attribute.
func runCheck(ctx context.Context, svc conf.Service, attribute, command string) error {
	limit := orDefault(svc.VM.DeepTimeout, deepTimeout)
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	cmd := exec.Command("bash", "-c", runProgram)
	cmd.Env = append(os.Environ(), programVariable+"="+command, "OCF_CHECK_LEVEL=10", "OCF_RESKEY_name="+svc.Name,
		"OCF_RESOURCE_TYPE="+svc.Type, "OCF_RESOURCE_INSTANCE="+svc.FullName())
	out := proc.Tail(200)
	cmd.Stdout, cmd.Stderr = out, out
	err := proc.Run(ctx, cmd)
	text := strings.TrimSpace(out.String())
	lastLine := text[strings.LastIndexByte(text, '\n')+1:]
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return fmt.Errorf("%s %q timed out after %v", attribute, conf.ProgramName(command), limit)
	case lastLine != "":
		return fmt.Errorf("%s %q: %v: %s", attribute, conf.ProgramName(command), err, lastLine)
	}
	return fmt.Errorf("%s %q: %v", attribute, conf.ProgramName(command), err)
}

// programVariable is the environment variable that passes the command to the shell. A command line would
// be visible to every user on the host.
const programVariable = "CMAND_STATUS_PROGRAM"

// runProgram is the shell script that runs the command. It unsets programVariable first, so that the
// command does not inherit it.
const runProgram = `program=$` + programVariable + `; unset ` + programVariable + `; eval "$program"`
