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

// askProgram runs the status_program of svc once, as a shell command in a
// process group of its own, for svc.VM.DeepTimeout at most. The error holds
// its exit status and the last line that it wrote; of its command line only
// the program, the rest may hold a password.
func askProgram(ctx context.Context, svc conf.Service) error {
	limit := orDefault(svc.VM.DeepTimeout, deepTimeout)
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	cmd := exec.Command("bash", "-c", runProgram)
	cmd.Env = append(os.Environ(), programVariable+"="+svc.VM.StatusProgram, "OCF_CHECK_LEVEL=10", "OCF_RESKEY_name="+svc.Name,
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
		return fmt.Errorf("status_program %q timed out after %v", svc.VM.ProgramName(), limit)
	case lastLine != "":
		return fmt.Errorf("status_program %q: %v: %s", svc.VM.ProgramName(), err, lastLine)
	}
	return fmt.Errorf("status_program %q: %v", svc.VM.ProgramName(), err)
}

// programVariable carries the program to its shell: what is on a command line
// is seen by every user of the host.
const programVariable = "CMAND_STATUS_PROGRAM"

// runProgram is the shell's command line. The program finds the variable no more.
const runProgram = `program=$` + programVariable + `; unset ` + programVariable + `; eval "$program"`
