// Package outdated finds the code that a host still runs although an upgrade has replaced it: the kernel, and
// the processes that a restart of cmand leaves running.
//
// Its files and programs are below a root directory that is "/" except in tests. A file that cannot be read, or a
// program that fails, proves nothing, so it never makes a reboot necessary.
// The functions block while the system disk hangs.
package outdated

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

// namedItems is the number of packages or VMs that a reason names.
const namedItems = 5

// Report lists what is outdated on a host.
type Report struct {
	System    []string  // why the operating system needs a reboot
	Processes []Process // sorted by name and VM
	Unknown   error     // why the package manager gave no answer
}

// Inspect examines the host.
func Inspect(ctx context.Context, root string) (r Report) {
	root = cmp.Or(root, "/")
	var wg sync.WaitGroup
	wg.Go(func() { r.Processes = processes(root) })
	updated, err := needsRestarting(ctx, root)
	wg.Wait()
	r.System = slices.DeleteFunc([]string{newKernel(root), requested(root), updated}, func(reason string) bool { return reason == "" })
	r.Unknown = err
	return r
}

// RebootReasons returns why the host needs a reboot, one clause for each reason. The result is empty if the host
// needs none. A reboot removes every reason.
func RebootReasons(ctx context.Context, root string) []string { return Inspect(ctx, root).Reasons() }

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
