package lab

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Host is one host of the rack. Its disk persists across power cycles. Only /run, /tmp and
// /dev/shm are recreated at each boot.
type Host struct {
	Name   string // host1
	number int    // 1
	lab    *Lab
	dir    string // its subdirectory upper is the host's disk
	image  string // disk image of a stock Debian; empty for a namespace host

	watchdogCard bool
	container    bool // image boots as a container, not as a VM
	qemu         bool // the host has its own kernel: see [NewQEMU]

	boot    sync.Mutex // serializes boots
	cabling sync.Mutex // protects the creation and the state of the network links; lock it before mu

	mu       sync.Mutex
	init     *exec.Cmd     // nil while the host is off
	dead     chan struct{} // closed when init has exited
	cut      [len(links)]bool
	supplies []supply
	wiring   Switch
	volumes  []attached
	watchdog time.Duration // timeout of the simulated watchdog device; 0 for none
}

func newHost(l *Lab, number int) *Host {
	name := fmt.Sprintf("host%d", number)
	return &Host{Name: name, number: number, lab: l, dir: filepath.Join(rackDir, name), supplies: make([]supply, 1)}
}

// FQDN is the host's name on the public link, host1.example.com.
func (h *Host) FQDN() string { return h.Name + ".example.com" }

// ClusterName is the host's name on the cluster link, host1-cluster.example.com.
func (h *Host) ClusterName() string { return h.Name + "-cluster.example.com" }

// Logs is the test machine's path to the host's /var/log. It is also valid while the host is
// off.
func (h *Host) Logs() string { return filepath.Join(h.lab.Logs, h.Name) }

// PowerOn switches on all power supplies, boots the host and waits for its boot script. On
// return, sshd and libvirtd respond, and cmand has been started if [Host.Enable] enabled it.
// PowerOn does not reboot a running host.
func (h *Host) PowerOn(ctx context.Context) error {
	h.boot.Lock() // a boot that a power cut has interrupted switches the supplies off when it fails
	defer h.boot.Unlock()
	h.mu.Lock()
	h.setSupplies(true)
	h.mu.Unlock()
	return h.powerOn(ctx, 0)
}

// powerOn is PowerOn with a firmware delay between the power-on and the boot. The caller holds boot.
func (h *Host) powerOn(ctx context.Context, firmware time.Duration) error {
	if h.On() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 60*time.Second)
	defer cancel()
	if err := h.switchOn(ctx); err != nil {
		return errors.Join(fmt.Errorf("%s: cannot switch on: %v", h.Name, err), h.PowerOff())
	}
	select {
	case <-ctx.Done():
		return fmt.Errorf("%s: %v", h.Name, context.Cause(ctx))
	case <-time.After(firmware):
	}
	if h.image != "" || h.qemu {
		return nil // the host's own init boots it; see [Host.Await]
	}
	out, err := h.Run(ctx, "/etc/rc.boot")
	if err == nil {
		err = out.Err()
	}
	if err != nil {
		return fmt.Errorf("%s: boot script: %v", h.Name, err)
	}
	return nil
}

// switchOn starts process 1 and creates the network links.
func (h *Host) switchOn(ctx context.Context) error {
	switch {
	case h.qemu:
		return h.startQEMU(ctx)
	case h.container:
		return h.startContainer(ctx)
	case h.image != "":
		return h.startVirtualHost(ctx)
	}
	cmd := exec.Command("/proc/self/exe")
	cmd.Args = []string{hostArg0, h.dir, h.Logs()}
	cmd.Env = environment()
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Setpgid:    true,
		Cloneflags: unix.CLONE_NEWPID | unix.CLONE_NEWNS | unix.CLONE_NEWNET | unix.CLONE_NEWIPC | unix.CLONE_NEWUTS,
	}
	var complaint bytes.Buffer
	cmd.Stderr = &complaint
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	dead := make(chan struct{})
	h.mu.Lock()
	h.init, h.dead = cmd, dead
	powered := h.powered()
	h.mu.Unlock()

	line, err := bufio.NewReader(stdout).ReadString('\n') // returns when process 1 reports "up" or dies
	go func() {
		_ = cmd.Wait() // returns once no process of the host is left
		close(dead)
	}()
	if !powered {
		return errors.New("it lost its power again at once")
	}
	if err != nil || line != "up\n" {
		<-dead
		return fmt.Errorf("process 1 ended: %s", strings.TrimSpace(complaint.String()))
	}
	if err := errors.Join(h.attach(), h.attachWatchdog(dead)); err != nil {
		return err
	}
	return h.plugIn(ctx, cmd.Process.Pid)
}

// PowerOff switches off all of the host's power supplies. When it returns, no process of the
// host is left.
func (h *Host) PowerOff() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.setSupplies(false)
	if h.init == nil {
		return nil
	}
	after, err := h.cutVolumes()
	_ = h.init.Process.Kill()
	select {
	case <-h.dead:
	case <-time.After(20 * time.Second):
		return fmt.Errorf("%s: still alive 20 s after its power was cut", h.Name)
	}
	h.init = nil
	h.unplug()
	return errors.Join(err, after())
}

// On reports whether the host has power.
func (h *Host) On() bool { return h.pid() != 0 }

// pid returns the PID of the host's process 1 in the rack, or 0 if the host is off.
func (h *Host) pid() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.init == nil {
		return 0
	}
	return h.init.Process.Pid
}

// Output is the output and exit status of a command on a host.
type Output struct {
	Command        string
	Stdout, Stderr string
	Exit           int // 128+n if signal n killed the command
}

// Err returns nil for exit status 0, and otherwise an error that describes the failure.
func (o Output) Err() error {
	if o.Exit == 0 {
		return nil
	}
	return fmt.Errorf("%s: exit status %d: %s", o.Command, o.Exit, strings.TrimSpace(o.Stderr+o.Stdout))
}

// Run runs a command on the host as root and waits for it. When ctx is done, the command's
// process group is killed. An error means that the command could not be run or was killed. A
// nonzero exit status is not an error.
func (h *Host) Run(ctx context.Context, argv ...string) (Output, error) {
	return h.RunInput(ctx, "", argv...)
}

// RunInput is Run with a text on the command's standard input.
func (h *Host) RunInput(ctx context.Context, stdin string, argv ...string) (Output, error) {
	out := Output{Command: strings.Join(argv, " ")}
	cmd, err := h.command(ctx, argv)
	if err != nil {
		return out, err
	}
	var stdout, stderr bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(stdin), &stdout, &stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Cancel = func() error { return unix.Kill(-cmd.Process.Pid, unix.SIGKILL) }
	cmd.WaitDelay = 5 * time.Second
	err = cmd.Run()
	out.Stdout, out.Stderr = stdout.String(), stderr.String()
	if ctx.Err() != nil {
		return out, fmt.Errorf("%s: %s: %v: %s", h.Name, out.Command, context.Cause(ctx), out.Stderr+out.Stdout)
	}
	var failed *exec.ExitError
	if err != nil && !errors.As(err, &failed) {
		return out, fmt.Errorf("%s: cannot run %s: %v", h.Name, out.Command, err)
	}
	ws := cmd.ProcessState.Sys().(syscall.WaitStatus)
	out.Exit = ws.ExitStatus()
	if ws.Signaled() {
		out.Exit = 128 + int(ws.Signal())
	}
	return out, nil
}

// Shell runs an interactive shell on the host, on the caller's terminal, and waits for it to
// exit.
func (h *Host) Shell(ctx context.Context) error {
	cmd, err := h.command(ctx, []string{"bash", "-i"})
	if err != nil {
		return err
	}
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	var failed *exec.ExitError
	if err := cmd.Run(); err != nil && !errors.As(err, &failed) {
		return fmt.Errorf("%s: no shell: %v", h.Name, err)
	}
	return nil
}

// command returns a command for the rack that runs argv in the host's namespaces.
func (h *Host) command(ctx context.Context, argv []string) (*exec.Cmd, error) {
	pid := h.pid()
	if pid == 0 {
		return nil, fmt.Errorf("%s: cannot run %s: the power is off", h.Name, strings.Join(argv, " "))
	}
	if h.image != "" || h.qemu {
		return h.ssh(ctx, argv), nil
	}
	args := append([]string{"-t", strconv.Itoa(pid), "-m", "-u", "-i", "-n", "-p", "--"}, argv...)
	cmd := exec.CommandContext(ctx, "nsenter", args...)
	cmd.Env = environment()
	return cmd, nil
}

func environment() []string {
	return []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root", "USER=root", "LANG=C.UTF-8", "TERM=" + os.Getenv("TERM")}
}

// Start starts one of the host's daemons (sshd, libvirtd, cmand) as the boot
// script does.
func (h *Host) Start(ctx context.Context, daemon string) error {
	if daemon == "cmand" {
		if err := h.giveKey(ctx); err != nil {
			return err
		}
	}
	out, err := h.Run(ctx, "/etc/rc.boot", daemon)
	if err == nil {
		err = out.Err()
	}
	if err != nil {
		return fmt.Errorf("%s: cannot start %s: %v", h.Name, daemon, err)
	}
	return nil
}

// giveKey does what ccs_sync does for a new cluster, unless Lab.DerivedKey is set.
func (h *Host) giveKey(ctx context.Context) error {
	if h.lab.DerivedKey {
		return nil
	}
	const script = `k=/etc/cluster/authkey; [ -e $k ] || [ ! -w /etc/cluster ] || { umask 377; yes 'lab key' | head -c 256 >$k; }`
	if out, err := h.Run(ctx, "sh", "-c", script); err != nil || out.Err() != nil {
		return fmt.Errorf("%s: cannot write the corosync key: %v", h.Name, cmp.Or(err, out.Err()))
	}
	return nil
}

// Ensure starts the daemon unless it is running. It first waits for a boot in progress.
func (h *Host) Ensure(ctx context.Context, daemon string) error {
	h.boot.Lock()
	defer h.boot.Unlock()
	if len(h.Processes(Named(daemon))) > 0 {
		return nil
	}
	return h.Start(ctx, daemon)
}

// Enable sets whether later boots start cmand.
func (h *Host) Enable(on bool) error {
	if !on {
		return h.Remove(enabledFile)
	}
	return h.WriteFile(enabledFile, "", 0o644)
}

// Path converts a path on the host to a path in the rack. While the host is off, the result
// shows only the host's own disk, without the test machine's files under the overlay.
func (h *Host) Path(path string) string {
	if h.qemu && h.On() {
		return filepath.Join(h.dir, "root", path)
	}
	if pid := h.pid(); pid != 0 {
		return filepath.Join("/proc", strconv.Itoa(pid), "root", path)
	}
	return filepath.Join(h.dir, "upper", path)
}

// ReadFile reads a file of the host.
func (h *Host) ReadFile(path string) (string, error) {
	b, err := os.ReadFile(h.Path(path))
	return string(b), err
}

// WriteFile writes a file of the host, and creates its directory if necessary.
func (h *Host) WriteFile(path, text string, mode os.FileMode) error {
	p := h.Path(path)
	if err := os.MkdirAll(filepath.Dir(p), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(p, []byte(text), mode); err != nil {
		return err
	}
	return os.Chmod(p, mode)
}

// Remove removes a file of the host. A missing file is not an error.
func (h *Host) Remove(path string) error {
	if err := os.Remove(h.Path(path)); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}
