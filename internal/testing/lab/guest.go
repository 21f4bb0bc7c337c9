package lab

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// Guest is a VM that prints a counter on its serial console ten times a second
// (guest-init.sh). It is ready about four seconds after its start. On its disk it counts its
// boots on all hosts.
type Guest struct {
	Name    string
	Memory  int // MiB; 0 means 80
	Ballast int // MiB of random memory that a migration has to carry
	Unit    int // LUN of the shared storage, 1 to 6; 0 means no disk
}

// All lab hosts see the cache that `make deps` fills. deps/cache.sh lists its entries.
const (
	cacheDir = "/var/cache/fangnetz"
	guestDir = cacheDir + "/guest" // built by deps/guest.sh
)

// capabilities caches the result of libvirtd's QEMU probes, which start QEMU several times.
// All hosts run the same QEMU, so they share the cache.
const capabilities = cacheDir + "/libvirt"

// FastBoot has the kernel options that skip what the guest does not use. Emulated boots are the
// largest cost of the test suite.
const FastBoot = "no_timer_check mitigations=off init_on_alloc=0 nokaslr apparmor=0 audit=0 cryptomgr.notests noreplace-smp ipv6.disable=1 " +
	"initcall_blacklist=cubictcp_register,load_system_certificate_list,crypto_kdf108_init,init_blk_tracer,slab_sysfs_init,init_encrypted," +
	"fscrypt_init,tracer_init_tracefs,init_kprobe_trace,trace_eval_init,bpf_prog_test_run_init,bpf_tcp_ca_kfunc_init,init_ima,init_evm"

// consoleFile is the log of the guest's serial console. Each host has its own file, which
// remains after the VM stops.
func consoleFile(name string) string { return "/var/log/" + name + ".console" }

// XML returns the guest's libvirt definition, which is the same on all hosts.
func (g Guest) XML() string {
	memory := g.Memory
	if memory == 0 {
		memory = 80
	}
	id := sha256.Sum256([]byte(g.Name))
	id[6], id[8] = id[6]&0x0f|0x40, id[8]&0x3f|0x80 // RFC 4122, version 4
	return fmt.Sprintf(`<domain type='qemu'>
  <name>%s</name>
  <uuid>%x-%x-%x-%x-%x</uuid>
  <memory unit='MiB'>%d</memory>
  <vcpu>1</vcpu>
  <os>
    <type arch='x86_64' machine='pc'>hvm</type>
    <kernel>%s/vmlinuz</kernel>
    <initrd>%s/initrd</initrd>
    <cmdline>console=ttyS0 quiet oops=panic panic=-1 %s ballast=%d</cmdline>
  </os>
  <features>
    <acpi/>
    <tcg><tb-cache unit='MiB'>32</tb-cache></tcg>
  </features>
  <on_poweroff>destroy</on_poweroff>
  <on_reboot>restart</on_reboot>
  <on_crash>destroy</on_crash>
  <devices>
    <emulator>/usr/bin/qemu-system-x86_64</emulator>
    <controller type='usb' model='none'/>
%s    <serial type='file'>
      <source path='%s' append='on'/>
    </serial>
    <memballoon model='none'/>
  </devices>
  %s
</domain>
`, g.Name, id[0:4], id[4:6], id[6:8], id[8:10], id[10:16], memory, guestDir, guestDir, FastBoot, g.Ballast, disk(g.Unit), consoleFile(g.Name), UnalignedRAM(memory))
}

// UnalignedRAM returns a domain element that adds 8 KiB to an emulated guest's memory. Without
// KVM, QEMU 7.2 loses guest writes in a migration of several passes if the memory size is a
// multiple of 256 KiB. libvirt itself rounds the size to whole MiB.
func UnalignedRAM(mib int) string {
	return fmt.Sprintf(`<qemu:commandline xmlns:qemu='http://libvirt.org/schemas/domain/qemu/1.0'>
    <qemu:arg value='-object'/><qemu:arg value='memory-backend-ram,id=unaligned,size=%[1]dK'/>
    <qemu:arg value='-machine'/><qemu:arg value='memory-backend=unaligned'/>
    <qemu:arg value='-m'/><qemu:arg value='size=%[1]dK'/>
  </qemu:commandline>`, mib<<10+8)
}

// Define defines the guest in the host's libvirtd, as `virsh define` does.
func (h *Host) Define(ctx context.Context, g Guest) error {
	file := "/root/" + g.Name + ".xml"
	if err := h.WriteFile(file, g.XML(), 0o644); err != nil {
		return err
	}
	out, err := h.Run(ctx, "virsh", "define", file)
	if err != nil {
		return err
	}
	return out.Err()
}

// Started returns when the host's libvirtd last started a QEMU for the guest, for a boot or an
// incoming migration. It returns the zero time if that never happened. It parses QEMU log
// lines of the form "2026-01-02 03:04:05.678+0000: starting up libvirt version: ...".
func (h *Host) Started(guest string) (time.Time, error) {
	return h.lastLogged(guest, "starting up libvirt")
}

// lastLogged is the time of the last line of a guest's QEMU log that begins with what.
func (h *Host) lastLogged(guest, what string) (time.Time, error) {
	times, err := h.logged(guest, what)
	if len(times) == 0 {
		return time.Time{}, err
	}
	return times[len(times)-1], err
}

// logged returns the times of all lines of a guest's QEMU log that begin with what.
func (h *Host) logged(guest, what string) (times []time.Time, err error) {
	log, err := os.ReadFile(filepath.Join(h.Logs(), "libvirt/qemu", guest+".log"))
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(string(log)) {
		stamp, _, found := strings.Cut(line, ": "+what)
		if !found {
			continue
		}
		at, err := time.Parse("2006-01-02 15:04:05.999-0700", stamp)
		if err != nil {
			return nil, fmt.Errorf("%s: no time in %q: %v", h.Name, line, err)
		}
		times = append(times, at)
	}
	return times, nil
}

// Tick is one line of a guest's counter.
type Tick struct {
	Boot string // the guest's boot ID
	Seq  int    // 1, 2, ... in that boot
}

// ConsoleText returns the guest's console output on this host since the rack was created. It
// also works while the host is off. The text is empty if the guest never ran here.
func (h *Host) ConsoleText(guest string) (string, error) {
	text, err := os.ReadFile(h.consolePath(guest))
	if errors.Is(err, os.ErrNotExist) {
		return "", nil
	}
	return string(text), err
}

// consolePath is the test machine's path to the guest's console log on this host.
func (h *Host) consolePath(guest string) string {
	return filepath.Join(h.Logs(), strings.TrimPrefix(consoleFile(guest), "/var/log/"))
}

// Console returns the counter in the guest's [Host.ConsoleText].
func (h *Host) Console(guest string) ([]Tick, error) {
	text, err := h.ConsoleText(guest)
	ticks, _ := parseTicks(text)
	return ticks, err
}

// parseTicks returns the ticks in the complete lines of text, and the text after the last
// newline. It skips a line that a kill or a migration truncated.
func parseTicks(text string) (ticks []Tick, rest string) {
	for line := range strings.Lines(text) {
		if !strings.HasSuffix(line, "\n") {
			return ticks, line
		}
		if t, ok := parseTick(strings.TrimRight(line, "\r\n")); ok {
			ticks = append(ticks, t)
		}
	}
	return ticks, ""
}

func parseTick(line string) (Tick, bool) {
	line, ok := strings.CutPrefix(line, "boot=")
	boot, number, ok2 := strings.Cut(line, " seq=")
	seq, err := strconv.Atoi(number)
	return Tick{Boot: boot, Seq: seq}, ok && ok2 && err == nil && len(boot) == 36
}
