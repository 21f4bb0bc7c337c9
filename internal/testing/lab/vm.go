package lab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// ImageDir is the directory that images.sh fills. It holds host1.img to host3.img, their
// kernel, the SSH key for root logins, and the VM disk vm1.qcow2.
func ImageDir(release string) string { return filepath.Join(cacheDir, release) }

// NewDebian is [New] with up to three hosts that run a stock Debian release with systemd. The
// hosts are VMs or containers. Containers have no AppArmor and boot in seconds. [Host.Start]
// and the methods that read and write a host's files do not work on these hosts.
func NewDebian(ctx context.Context, release string, hosts int, containers bool) (*Lab, error) {
	const slowdown = 3
	clock, err := newSlowClock(slowdown)
	if err != nil {
		return nil, err
	}
	return assemble(ctx, func(l *Lab) error {
		l.clock = clock
		for n := 1; n <= hosts; n++ {
			h := newHost(l, n)
			h.image = filepath.Join(ImageDir(release), h.Name+".img")
			l.Hosts = append(l.Hosts, h)
			if h.container = containers; containers {
				continue
			}
			h.dir = l.Logs // keep the host's disk off tmpfs
			if out, err := exec.CommandContext(ctx, "qemu-img", "create", "-q", "-f", "qcow2", "-F", "raw", "-b", h.image, h.disk()).CombinedOutput(); err != nil {
				return fmt.Errorf("%s: no disk: %v: %s", h.Name, err, out)
			}
		}
		if err := os.WriteFile(sshConfigFile, fmt.Appendf(nil, virtualHostSSH, links[Public].prefix, ImageDir(release)), 0o600); err != nil {
			return err
		}
		if err := cable(ctx, l.Hosts); err != nil {
			return err
		}
		return l.surround(ctx)
	})
}

// AddWatchdogCard gives a stock VM an i6300esb. All hosts must be off. The card keeps real time, so the clocks of
// emulated hosts are then slowed only by half.
func (h *Host) AddWatchdogCard() { h.watchdogCard, h.lab.clock.slowdown = true, 2 }

const sshConfigFile = rackDir + "/ssh_config"

// virtualHostSSH is the administrator's SSH configuration for the hosts. All commands share
// one connection, because a login to an emulated host takes seconds.
const virtualHostSSH = `Host host1
	HostName %[1]s11
Host host2
	HostName %[1]s12
Host host3
	HostName %[1]s13
Host *
	User root
	IdentityFile %[2]s/key
	StrictHostKeyChecking no
	UserKnownHostsFile /dev/null
	LogLevel ERROR
	ConnectTimeout 60
	ServerAliveInterval 20
	ControlMaster auto
	ControlPath ` + rackDir + `/ssh-%%n
	ControlPersist yes
`

// disk is the path of the overlay that holds the host's writes. The base image stays
// unchanged.
func (h *Host) disk() string { return filepath.Join(h.dir, h.Name+".qcow2") }

// KVM reports whether VMs can use hardware virtualization here. Some clouds provide /dev/kvm,
// but no stock kernel boots on it.
func KVM() bool {
	cpu, _ := os.ReadFile("/proc/cpuinfo")
	return unix.Access("/dev/kvm", unix.R_OK|unix.W_OK) == nil && regexp.MustCompile(`\b(vmx|svm)\b`).Match(cpu)
}

// virtualHostNICs is the number of NICs of a virtual host: two on each network, for bonds.
const virtualHostNICs = 2 * len(links)

// startVirtualHost creates the network links and starts QEMU, which replaces the lab's process
// 1.
func (h *Host) startVirtualHost(ctx context.Context) error {
	h.unplug()
	args := []string{
		"-name", h.Name, "-machine", "pc", "-m", "2048", "-display", "none", "-device", "virtio-rng-pci",
		"-uuid", fmt.Sprintf("5fa9f2c4-0b1d-4c35-9a42-0000000000%02x", h.number),
		"-kernel", filepath.Join(filepath.Dir(h.image), "vmlinuz"), "-initrd", filepath.Join(filepath.Dir(h.image), "initrd"),
		"-append", "root=/dev/vda rw console=ttyS0 net.ifnames=0 " + h.boost(),
		"-drive", "if=virtio,format=qcow2,cache=unsafe,file=" + h.disk(),
		"-chardev", "file,id=console,append=on,path=" + filepath.Join(h.lab.Logs, h.Name+".console"), "-serial", "chardev:console",
	}
	if h.watchdogCard {
		args = append(args, "-device", "i6300esb")
	}
	if KVM() {
		args = append(args, "-accel", "kvm", "-cpu", "host")
	} else {
		args = append(args, "-accel", "tcg,tb-size=512", "-cpu", "Nehalem", "-rtc", h.lab.clock.rtc())
	}
	var cables strings.Builder
	for i := range virtualHostNICs {
		port := h.nicPort(i)
		fmt.Fprintf(&cables, "tuntap add %s mode tap\nlink set %s master %s up\n", port, port, links[i%len(links)].bridge)
		args = append(args, "-netdev", fmt.Sprintf("tap,id=eth%d,ifname=%s,script=no,downscript=no", i, port),
			"-device", fmt.Sprintf("virtio-net-pci,netdev=eth%d,mac=52:54:00:0a:%02x:%02x", i, i, h.number))
	}
	if err := ip(ctx, cables.String()); err != nil {
		return err
	}
	log, err := os.OpenFile(filepath.Join(h.lab.Logs, h.Name+".qemu.log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command("qemu-system-x86_64", args...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		return err
	}
	h.began(cmd, func() {})
	return nil
}

// began records cmd as the process that runs the host, and calls tidy when it has exited.
func (h *Host) began(cmd *exec.Cmd, tidy func()) {
	dead := make(chan struct{})
	h.mu.Lock()
	h.init, h.dead = cmd, dead
	h.mu.Unlock()
	go func() {
		_ = cmd.Wait()
		_ = exec.Command("ssh", "-F", sshConfigFile, "-O", "exit", h.Name).Run() // close this boot's shared SSH connection
		tidy()
		close(dead)
	}()
}

// boost returns kernel options that speed up an emulated host. The CPU mitigations change page
// tables, and each change makes the emulator discard its translations.
func (h *Host) boost() string {
	if KVM() {
		return ""
	}
	return "mitigations=off init_on_alloc=0 norandmaps cryptomgr.notests no_timer_check nowatchdog quiet tsc=reliable" + h.lab.clock.kernelOption()
}

// ssh returns a command that runs argv on the host over SSH, as an administrator would.
func (h *Host) ssh(ctx context.Context, argv []string) *exec.Cmd {
	quoted := make([]string, len(argv))
	for i, a := range argv {
		quoted[i] = "'" + strings.ReplaceAll(a, "'", `'\''`) + "'"
	}
	return exec.CommandContext(ctx, "ssh", "-F", sshConfigFile, h.Name, strings.Join(quoted, " "))
}

// Administrator returns a shell command that runs in dir, outside the hosts. Its ssh and scp
// log in to the hosts as root.
func (l *Lab) Administrator(ctx context.Context, dir, command string) *exec.Cmd {
	const reach = "ssh() { command ssh -F " + sshConfigFile + ` "$@"; }; scp() { command scp -F ` + sshConfigFile + ` "$@"; }; `
	cmd := exec.CommandContext(ctx, "bash", "-c", reach+command)
	cmd.Dir = dir
	return cmd
}

// Await waits until root can log in over SSH and systemd has finished booting.
func (h *Host) Await(ctx context.Context) error {
	for {
		// The tests decide whether the state "degraded" is a failure.
		out, err := h.Run(ctx, "systemctl", "is-system-running", "--wait")
		state := strings.TrimSpace(out.Stdout)
		switch {
		case err != nil && ctx.Err() != nil:
			return fmt.Errorf("%s does not come up: %v", h.Name, err)
		case state == "running" || state == "degraded":
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s does not come up: %v", h.Name, errors.Join(out.Err(), context.Cause(ctx)))
		case <-time.After(time.Second):
		}
	}
}
