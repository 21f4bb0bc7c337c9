// Package outdated finds the code that a host still runs although an upgrade has replaced it: the kernel, and
// the processes that a restart of cmand leaves running.
//
// It only reads files, all below a root directory that is "/" except in tests. A file that cannot be read
// proves nothing, so it never makes a reboot necessary. The functions block while the system disk hangs.
package outdated

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// namedItems is the number of packages or VMs that a reason names.
const namedItems = 5

// Report lists what is outdated on a host.
type Report struct {
	System    []string  // why the operating system needs a reboot
	Processes []Process // sorted by name and VM
}

// Inspect examines the host.
func Inspect(root string) Report {
	root = cmp.Or(root, "/")
	system := slices.DeleteFunc([]string{newKernel(root), requested(root)}, func(reason string) bool { return reason == "" })
	return Report{System: system, Processes: processes(root)}
}

// RebootReasons returns why the host needs a reboot, one clause for each reason. The result is empty if the host
// needs none. A reboot removes every reason.
func RebootReasons(root string) []string { return Inspect(root).Reasons() }

// Reasons returns one clause for each reason to reboot. All VMs share one clause.
func (r Report) Reasons() []string {
	reasons := slices.Clone(r.System)
	var vms []string
	for _, p := range r.Processes {
		if p.VM != "" {
			vms = append(vms, p.VM)
		} else {
			reasons = append(reasons, p.Name+" runs old code")
		}
	}
	if len(vms) > 0 {
		reasons = append(reasons, "QEMU runs old code for "+abbreviate(vms, namedItems))
	}
	return slices.Compact(reasons)
}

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

// abbreviate lists the first n items, and counts the others.
func abbreviate(items []string, n int) string {
	if len(items) <= n {
		return strings.Join(items, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(items[:n], ", "), len(items)-n)
}

// read returns the trimmed content of a file, or "" if it cannot be read.
func read(path ...string) string {
	text, _ := os.ReadFile(filepath.Join(path...))
	return strings.TrimSpace(string(text))
}
