package lab

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// SharedDisk is the SCSI disk that all QEMU hosts share. It is a LUN of the lab's tgtd, so it
// supports persistent reservations.
const SharedDisk = "/dev/sda"

const (
	sharedLUN      = units + 1
	sharedDiskSize = 2 << 30
	hostKernelDir  = cacheDir + "/host" // built by deps/host-kernel.sh

	// qemuCapabilities caches what libvirtd learns by probing QEMU, which is slow.
	qemuCapabilities = cacheDir + "/host-libvirt"
)

// hostKernelOptions disable what is slow under emulation, and the checks that a starved
// virtual CPU would trip. With fixed addresses, QEMU reuses the translated code of programs.
const hostKernelOptions = "console=ttyS0 loglevel=5 mitigations=off init_on_alloc=0 nokaslr norandmaps lsm=capability audit=0 " +
	"cryptomgr.notests no_timer_check tsc=reliable nowatchdog rcupdate.rcu_cpu_stall_suppress=1 transparent_hugepage=never " +
	"initcall_blacklist=tracer_init_tracefs,trace_eval_init,init_kprobe_trace,ftrace_check_for_weak_functions,slab_sysfs_init"

// NewQEMU is [New] with hosts that are small VMs on Debian's full kernel, for tests that need
// device mapper, DLM, GFS2 or SCSI. It installs the build in the repository at source, as
// `make install` does. The hosts have neither systemd nor udev. A boot starts sshd and runs
// /etc/rc.local if it exists; [Host.AwaitSSH] waits for the former.
//
// A running host caches its files, except for /var/log. Use [Host.Run] to read or change them.
// [Host.Processes] and [Host.Signal] do not see into it.
//
// The hosts' clocks run slowdown times slower than real time; 1 is real time.
func NewQEMU(ctx context.Context, n int, source string, slowdown int) (*Lab, error) {
	if _, err := os.Stat(hostKernelDir); err != nil {
		return nil, fmt.Errorf("%v; run make deps", err)
	}
	clock, err := newSlowClock(slowdown)
	if err != nil {
		return nil, err
	}
	return assemble(ctx, func(l *Lab) error {
		l.clock = clock
		if err := l.build(ctx, n, nil); err != nil {
			return err
		}
		if err := makeInstall(ctx, source, filepath.Join(rackDir, "bin")); err != nil {
			return err
		}
		for _, h := range l.Hosts {
			h.qemu = true
			if err := h.installQEMUFiles(); err != nil {
				return err
			}
		}
		return errors.Join(l.writeSSHConfig(), addSharedLUN(ctx))
	})
}

func addSharedLUN(ctx context.Context) error {
	file := filepath.Join(rackDir, "storage/shared")
	if err := errors.Join(os.WriteFile(file, nil, 0o600), os.Truncate(file, sharedDiskSize)); err != nil {
		return err
	}
	return tgtadm(ctx, "new", "logicalunit", "--lun", fmt.Sprint(sharedLUN), "-b", file)
}

func (h *Host) localDisk() string { return filepath.Join(h.dir, "local-disk") }

// FitLocalDisk gives a QEMU host that is off a blank disk of its own, in the place of SharedDisk.
func (h *Host) FitLocalDisk() error {
	return errors.Join(os.WriteFile(h.localDisk(), nil, 0o600), os.Truncate(h.localDisk(), sharedDiskSize))
}

// startQEMU boots the host. Its root is the overlay of a namespace host, exported over 9p.
func (h *Host) startQEMU(ctx context.Context) error {
	h.unplug()
	root := filepath.Join(h.dir, "root")
	const export = "local,security_model=passthrough,multidevs=remap,mount_tag="
	disk, model := fmt.Sprintf("iscsi://%s/%s/%d", storageAddress, targetName, sharedLUN), "scsi-block"
	if _, err := os.Stat(h.localDisk()); err == nil {
		disk, model = h.localDisk(), "scsi-hd,serial="+h.Name
	}
	args := []string{
		"-name", h.Name, "-nodefaults", "-machine", "pc", "-m", "1024", "-display", "none", "-device", "virtio-rng-pci",
		"-accel", "tcg,tb-size=512", "-cpu", "Nehalem,hypervisor=off", "-device", "i6300esb", // see hideHypervisor
		"-kernel", hostKernelDir + "/vmlinux", "-initrd", hostKernelDir + "/initrd", "-append", hostKernelOptions + h.lab.clock.kernelOption(),
		"-virtfs", export + "root,path=" + root, "-virtfs", export + "log,path=" + h.Logs(),
		"-virtfs", export + "capabilities,path=" + qemuCapabilities, "-rtc", h.lab.clock.rtc(),
		"-iscsi", "initiator-name=iqn.2010-02.com.example:" + h.Name,
		"-drive", "if=none,id=shared,format=raw,werror=report,file=" + disk,
		"-device", "virtio-scsi-pci", "-device", model + ",drive=shared", "-serial", "stdio",
		"-monitor", "unix:" + h.monitorSocket() + ",server=on,wait=off",
	}
	var cables strings.Builder
	for i, l := range links {
		port, state := h.port(Link(i)), "up"
		if h.isCut(Link(i)) {
			state = "down"
		}
		fmt.Fprintf(&cables, "tuntap add %s mode tap\nlink set %s master %s %s\n", port, port, l.bridge, state)
		args = append(args, "-netdev", fmt.Sprintf("tap,id=%s,ifname=%s,script=no,downscript=no", l.device, port),
			"-device", fmt.Sprintf("virtio-net-pci,romfile=,netdev=%s,mac=52:54:00:0a:%02x:%02x", l.device, i, h.number))
	}
	if err := errors.Join(ip(ctx, cables.String()), h.followDirectCable(ctx), os.MkdirAll(root, 0o755)); err != nil {
		return err
	}
	console, err := os.OpenFile(filepath.Join(h.Logs(), "console"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer console.Close()
	layers := fmt.Sprintf("lowerdir=%s/bin:/,upperdir=%[2]s/upper,workdir=%[2]s/work", rackDir, h.dir)
	if err := (mount{"overlay", root, "overlay", 0, layers}).do(); err != nil {
		return err
	}
	unmount := func() { _ = unix.Unmount(root, unix.MNT_DETACH) }
	cmd := exec.Command("qemu-system-x86_64", args...)
	cmd.Stdout, cmd.Stderr = console, console
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		unmount()
		return err
	}
	h.began(cmd, unmount)
	return nil
}

func (h *Host) monitorSocket() string { return filepath.Join(h.dir, "monitor") }

// StandStill stops a QEMU host together with its clocks, or lets it continue.
func (h *Host) StandStill(stands bool) error {
	monitor, err := net.Dial("unix", h.monitorSocket())
	if err != nil {
		return err
	}
	defer monitor.Close()
	command, state := "cont", "running"
	if stands {
		command, state = "stop", "paused"
	}
	_, err = fmt.Fprintf(monitor, "%s\ninfo status\n", command)
	err = errors.Join(err, monitor.SetDeadline(time.Now().Add(time.Minute)))
	for lines := bufio.NewScanner(monitor); err == nil && lines.Scan(); {
		if strings.HasPrefix(lines.Text(), "VM status: "+state) {
			return nil
		}
	}
	return errors.Join(fmt.Errorf("%s is not %s", h.Name, state), err)
}

// AwaitSSH waits until a QEMU host runs commands.
func (h *Host) AwaitSSH(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	for {
		out, err := h.Run(ctx, "true")
		if err == nil && out.Exit == 0 {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s did not boot: %v", h.Name, errors.Join(err, out.Err()))
		case <-time.After(500 * time.Millisecond):
		}
	}
}

// SSHCommand returns the command line that logs in to a QEMU host from the rack.
func SSHCommand(host string) []string { return []string{"ssh", "-F", sshConfigFile, host} }

// writeSSHConfig lets the rack log in to the hosts, with one connection for all commands.
func (l *Lab) writeSSHConfig() error {
	var config strings.Builder
	for _, h := range l.Hosts {
		fmt.Fprintf(&config, "Host %s\n\tHostName %s\n\tIdentityFile %s\n", h.Name, h.Address(Public), h.Path("/root/.ssh/id_rsa_cluster"))
	}
	config.WriteString(`Host *
	StrictHostKeyChecking no
	UserKnownHostsFile /dev/null
	KexAlgorithms curve25519-sha256
	LogLevel ERROR
	ConnectTimeout 60
	ControlMaster auto
	ControlPath ` + rackDir + `/ssh-%n
	ControlPersist yes
`)
	return os.WriteFile(sshConfigFile, []byte(config.String()), 0o600)
}
