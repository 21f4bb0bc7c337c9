package outdated

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/sys/proc"
)

// askTime is the timeout for the package manager. A node has 10 s for its whole answer to a rolling reboot.
const askTime = 7 * time.Second

// requested returns the reason if a package has asked for a reboot. Debian and Ubuntu use the first file, and
// SUSE the second.
func requested(root string) string {
	for _, file := range []string{"/run/reboot-required", "/run/reboot-needed"} {
		if _, err := os.Stat(filepath.Join(root, file)); err != nil {
			continue
		}
		packages := strings.Fields(read(root, file+".pkgs"))
		if len(packages) == 0 {
			return file + " exists"
		}
		slices.Sort(packages)
		return fmt.Sprintf("%s exists for %s", file, abbreviate(slices.Compact(packages), namedItems))
	}
	return ""
}

// needsRestarting returns the reason if dnf recommends a reboot. RHEL writes no file for that.
func needsRestarting(ctx context.Context, root string) (string, error) {
	cmd := dnfCommand(root)
	if cmd == nil {
		return "", nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, askTime, fmt.Errorf("timed out after %v", askTime))
	defer cancel()
	stdout, stderr := proc.Head(64<<10), proc.Tail(200)
	cmd.Stdout, cmd.Stderr, cmd.Env = stdout, stderr, []string{"PATH=" + os.Getenv("PATH"), "LC_ALL=C"}
	err := proc.Run(ctx, cmd)
	// dnf also exits with 1 after an error, such as a missing plugin. It then explains that on stderr.
	isAnswer := stderr.String() == "" || strings.Contains(stdout.String(), "Reboot is required")
	switch {
	case err == nil:
		return "", nil
	case proc.ExitCode(err) != 1 || !isAnswer:
		return "", fmt.Errorf("%s: %w%s", cmd, err, strings.TrimRight(": "+proc.Plain(stderr.String()), ": \n"))
	}
	var packages []string
	for line := range strings.Lines(stdout.String()) {
		if name, ok := strings.CutPrefix(strings.TrimSpace(line), "* "); ok {
			packages = append(packages, name)
		}
	}
	if len(packages) == 0 {
		return "needs-restarting asks for a reboot", nil
	}
	return "needs-restarting asks for a reboot for " + abbreviate(packages, namedItems), nil
}

// dnfCommand returns nil on a host without dnf.
func dnfCommand(root string) *exec.Cmd {
	for _, argv := range [][]string{{"needs-restarting", "-r"}, {"dnf", "needs-restarting", "-r"}} {
		for _, dir := range filepath.SplitList(os.Getenv("PATH")) {
			if path, err := exec.LookPath(filepath.Join(root, dir, argv[0])); err == nil {
				return exec.Command(path, argv[1:]...)
			}
		}
	}
	return nil
}
