package setup

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"fangnetz/internal/sys/atomicfile"
	"fangnetz/internal/sys/proc"
)

const (
	// WatchdogDevice is the device that cmand uses by default.
	WatchdogDevice  = "/dev/watchdog"
	softdogFile     = "/etc/modules-load.d/softdog.conf"
	watchdogProcess = "cmand-watchdog"
)

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// loadWatchdog loads softdog if the host has no watchdog device. If the device is softdog, it also has it loaded at
// every boot. `root` is a path prefix that only tests set.
func loadWatchdog(ctx context.Context, root string) (a Answer) {
	if !exists(root + WatchdogDevice) {
		if err := LoadSoftdog(ctx, root); err != nil {
			return Answer{Problems: []string{err.Error()}}
		}
		a.Loaded = true
	}
	a.Armed = armed(root)
	identity, _ := os.ReadFile(root + "/sys/class/watchdog/watchdog0/identity")
	if a.Loaded || strings.TrimSpace(string(identity)) == "Software Watchdog" {
		if err := loadAtBoot(root + softdogFile); err != nil {
			a.Problems = []string{fmt.Sprintf("softdog will be missing after a reboot: %v", err)}
		}
	}
	return a
}

// checkWatchdog returns why cmand would get no watchdog device. It changes nothing.
func checkWatchdog(ctx context.Context, root string) error {
	if !exists(root + WatchdogDevice) {
		return modprobeSoftdog(ctx, root, "-n")
	}
	for _, name := range holders(root, WatchdogDevice, WatchdogDevice+"0") { // two names of one device
		switch name {
		case watchdogProcess:
		case "systemd":
			return fmt.Errorf("systemd holds %s; set RuntimeWatchdogSec=0 in /etc/systemd/system.conf, and run systemctl daemon-reexec", WatchdogDevice)
		default:
			return fmt.Errorf("the program %q holds %s; disable it", name, WatchdogDevice)
		}
	}
	return nil
}

// LoadSoftdog creates WatchdogDevice. `root` is a path prefix that only tests set.
func LoadSoftdog(ctx context.Context, root string) error {
	if err := modprobeSoftdog(ctx, root); err != nil {
		return err
	}
	if !exists(root + WatchdogDevice) {
		return fmt.Errorf("softdog has not created %s", WatchdogDevice)
	}
	return nil
}

func modprobeSoftdog(ctx context.Context, root string, options ...string) error {
	if exists(root + "/run/systemd/container") {
		return fmt.Errorf("this container has no %s, and softdog would reset the machine that runs it", WatchdogDevice)
	}
	cmd, output := exec.Command("modprobe", append(options, "softdog")...), proc.Tail(512)
	cmd.Stdout, cmd.Stderr = output, output
	if err := proc.Run(ctx, cmd); err != nil {
		return fmt.Errorf("cannot load softdog: %v: %s", err, strings.TrimSpace(output.String()))
	}
	return nil
}

func loadAtBoot(file string) error {
	text, _ := os.ReadFile(file) // a missing file is created
	if slices.Contains(strings.Split(string(text), "\n"), "softdog") {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	return atomicfile.WriteFile(file, append([]byte("softdog\n"), text...), 0o644)
}

// armed reports whether cmand's watchdog process has the device open.
func armed(root string) bool {
	return slices.Contains(holders(root, WatchdogDevice+"*"), watchdogProcess)
}

// holders returns the names of the processes that have a file open whose path matches one of the patterns.
func holders(root string, patterns ...string) (names []string) {
	processes, _ := filepath.Glob(root + "/proc/[0-9]*")
	for _, dir := range processes {
		descriptors, _ := filepath.Glob(dir + "/fd/*")
		holds := slices.ContainsFunc(descriptors, func(link string) bool {
			target, _ := os.Readlink(link)
			return slices.ContainsFunc(patterns, func(pattern string) bool {
				matches, _ := filepath.Match(pattern, target)
				return matches
			})
		})
		if name, err := os.ReadFile(dir + "/comm"); holds && err == nil {
			names = append(names, strings.TrimSpace(string(name)))
		}
	}
	return names
}
