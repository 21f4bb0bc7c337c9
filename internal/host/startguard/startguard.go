// Package startguard keeps libvirt from starting a managed VM where the cluster does not allow it. cmand installs a
// libvirt hook (hook.sh) and an index of the managed VMs. The hook admits cmand's own starts and unrelated guests
// without asking cmand. It refuses every other start and incoming migration, unless cmand allows it.
package startguard

import (
	"bytes"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"fangnetz/internal/host/diskuse"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/atomicfile"
)

// HookFile is the hook. libvirt runs it after a site's /etc/libvirt/hooks/qemu.
const HookFile = "/etc/libvirt/hooks/qemu.d/fangnetz"

// RestartHookFile runs when libvirtd starts, before it reads its status files. See hypervisor.KeepPaused.
const RestartHookFile = "/etc/libvirt/hooks/daemon.d/fangnetz"

// StepVariable tells the program that the hook runs which step of a start libvirt has reached.
const StepVariable = "GUARD_STEP"

//go:embed hook.sh
var hookScript string

//go:embed restart.sh
var restartScript string

const fileFormat = 1

// Guard is the start guard of this node.
type Guard struct {
	Root             string // prefix of libvirt's paths; empty except in tests
	RunDir, StateDir string
	// Command runs cmand with these directories.
	Command []string
}

// index lists the managed VMs. It is kept in the state directory, so that it is there before cmand starts.
type index struct {
	Format   int
	VMs      []diskuse.VM
	Released []Released `json:",omitempty"`
}

// Released is a VM that has left cluster.conf, and that a node still runs.
type Released struct {
	diskuse.VM
	// Here is set if that is only this node.
	Here bool `json:",omitempty"`
}

func (g Guard) indexFile() string { return filepath.Join(g.StateDir, "guard.json") }

func (g Guard) runFile(names ...string) string {
	return filepath.Join(g.RunDir, "guard", filepath.Join(names...))
}

func (g Guard) readIndex() (index, error) {
	var i index
	text, err := os.ReadFile(g.indexFile())
	if err == nil && (json.Unmarshal(text, &i) != nil || i.Format != fileFormat) {
		err = fmt.Errorf("%s is not a list of VMs in format %d", g.indexFile(), fileFormat)
	}
	return i, err
}

func (g Guard) expand(script string) []byte {
	var words []string
	for _, word := range g.Command {
		words = append(words, cluster.ShellWord(word))
	}
	return []byte(strings.NewReplacer("@DIR@", cluster.ShellWord(g.runFile()), "@ROOT@", g.Root, "@PROGRAM@", words[0], "@COMMAND@", strings.Join(words, " ")).Replace(script))
}

// WriteIndex lists the managed and the released VMs, unless the index is current. The checks before a write to a device read it even if
// there is no hook.
func (g Guard) WriteIndex(vms []diskuse.VM, released ...Released) error {
	slices.SortFunc(vms, func(a, b diskuse.VM) int { return strings.Compare(a.Name, b.Name) })
	text, err := json.Marshal(index{fileFormat, vms, released})
	if err != nil || hasContent(g.indexFile(), text) {
		return err
	}
	return atomicfile.Replace(g.indexFile(), text, 0o600)
}

// Install writes the index and the hook, unless they are current. `awaitLibvirt` returns when libvirt's daemon
// accepts connections; until then it ignores a request to look for hooks.
func (g Guard) Install(vms []diskuse.VM, awaitLibvirt func() error, released ...Released) error {
	if err := g.WriteIndex(vms, released...); err != nil {
		return err
	}
	hook, script, unloaded := g.Root+HookFile, g.expand(hookScript), g.runFile("unloaded")
	if !isHook(hook, script) {
		if err := writeFile(unloaded, nil); err != nil {
			return err
		}
		if err := writeHook(hook, script); err != nil {
			return err
		}
	}
	if _, err := os.Stat(unloaded); err != nil {
		return nil
	}
	if err := g.reloadLibvirt(awaitLibvirt); err != nil {
		return fmt.Errorf("libvirt has not loaded the hook: %w", err)
	}
	return os.Remove(unloaded)
}

// InstallRestartHook writes that hook, unless it is current. It does not depend on start_guard.
func (g Guard) InstallRestartHook() error {
	hook, script := g.Root+RestartHookFile, g.expand(restartScript)
	if isHook(hook, script) {
		return nil
	}
	return writeHook(hook, script)
}

// Installed reports whether the hook exists and is executable.
func (g Guard) Installed() bool { return isExecutable(g.Root + HookFile) }

func isExecutable(file string) bool {
	info, err := os.Stat(file)
	return err == nil && info.Mode()&0o100 != 0
}

func isHook(file string, script []byte) bool { return hasContent(file, script) && isExecutable(file) }

// writeHook keeps its temporary file from being executable, because libvirt runs every such file in the directory.
func writeHook(file string, script []byte) error {
	return errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), removeFile(file), atomicfile.Replace(file, script, 0o644), os.Chmod(file, 0o755))
}

// reloadLibvirt makes a running daemon look for hooks, which it otherwise does only at its start.
func (g Guard) reloadLibvirt(await func() error) error {
	for _, daemon := range []string{"libvirtd", "virtqemud"} {
		text, _ := os.ReadFile(g.Root + "/run/" + daemon + ".pid") // without the file, the daemon does not run
		pid, _ := strconv.Atoi(strings.TrimSpace(string(text)))
		if pid <= 0 || !hasContent(fmt.Sprintf("/proc/%d/comm", pid), []byte(daemon+"\n")) {
			continue
		}
		if err := await(); err != nil {
			return err
		}
		if err := syscall.Kill(pid, syscall.SIGHUP); err != nil {
			return err
		}
	}
	return nil
}

// Remove removes the hook.
func (g Guard) Remove() error { return removeFile(g.Root + HookFile) }

// Starting tells the hook that this process starts a VM, until `ended` is called. The mark is a link that dangles if
// the process dies. Without it, the hook asks cmand, so errors are ignored.
func (g Guard) Starting(vm string) (ended func()) {
	mark := g.runFile("starting", filepath.Base(vm))
	os.MkdirAll(filepath.Dir(mark), 0o700)
	os.Remove(mark)
	os.Symlink("/proc/"+strconv.Itoa(os.Getpid()), mark)
	return func() { os.Remove(mark) }
}

// ForgetStarts removes the marks of an earlier cmand, whose process ID may be used again.
func (g Guard) ForgetStarts() error { return os.RemoveAll(g.runFile("starting")) }

func hasContent(file string, want []byte) bool {
	text, err := os.ReadFile(file)
	return err == nil && bytes.Equal(text, want)
}

func writeFile(file string, text []byte) error {
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return err
	}
	return atomicfile.Replace(file, text, 0o600)
}

func removeFile(file string) error {
	if _, err := os.Lstat(file); err != nil {
		return nil // also on a read-only file system
	}
	return os.Remove(file)
}
