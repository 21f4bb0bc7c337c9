package drbd

import (
	"context"
	"fmt"
	"os/exec"
	"regexp"
	"strings"

	"fangnetz/internal/sys/proc"
)

// Admin runs drbdadm.
func Admin(ctx context.Context, args ...string) (string, error) { return run(ctx, "drbdadm", args...) }

// Outdate marks the replica of a disconnected Secondary as old. While DRBD believes that it is connected, the command
// succeeds without effect. Unlike drbdadm, it works while a resource file has an error.
func Outdate(ctx context.Context, device string) error {
	_, err := drbdsetup(ctx, "outdate", device)
	return err
}

// Load loads the kernel module.
func Load(ctx context.Context) (err error) {
	if !Loaded("") {
		_, err = run(ctx, "modprobe", "drbd")
	}
	return err
}

// laterDriver matches the kernel module's version in the output of drbdadm --version, from 9 upward.
var laterDriver = regexp.MustCompile(`(?m)^DRBD_KERNEL_VERSION=((?:9|\d\d)\.\S+)`)

// Unsupported describes a kernel module that cmand cannot manage, or returns "". It reads the output of drbdadm --version.
func Unsupported(version string) string {
	found := laterDriver.FindStringSubmatch(version)
	if found == nil {
		return ""
	}
	return "DRBD " + found[1] + ` is unsupported with drbd="manage", because cmand cannot reconnect its mirrors; ` +
		"use DRBD 8.4 from the distribution's kernel, and check that with modinfo drbd"
}

func drbdsetup(ctx context.Context, args ...string) (string, error) {
	return run(ctx, "drbdsetup", args...)
}

func run(ctx context.Context, program string, args ...string) (string, error) {
	stdout, stderr := proc.Head(16<<20), proc.Head(4096)
	cmd := exec.Command(program, args...)
	cmd.Stdout, cmd.Stderr = stdout, stderr
	if err := proc.Run(ctx, cmd); err != nil {
		return "", fmt.Errorf("%s %s failed: %w %s", program, args[0], err, withoutSecrets(stderr.Raw()))
	}
	return stdout.Raw(), nil
}

// quotation matches where drbdadm repeats a failed command, or a word of a file. Both can have the shared secret.
var quotation = regexp.MustCompile(`(Command '|but got |shared-secret).*`)

func withoutSecrets(message string) string {
	return strings.Join(strings.Fields(quotation.ReplaceAllString(message, "")), " ")
}
