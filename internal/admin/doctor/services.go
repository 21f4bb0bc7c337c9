package doctor

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"fangnetz/internal/host/readiness"
	"fangnetz/internal/host/ringrules"
	"fangnetz/internal/host/watchdog"
)

// foreign lists the system services that are reported even where they raise no alarm, as under SysV init.
var foreign = []string{"corosync", "pacemaker"}

// services reports conflicting system services that start at boot, and reports if cmand is not enabled at boot.
func services(_ context.Context, h *host, out *notes) error {
	var conflicts []string
	if len(h.Conf.Nodes) > 1 { // a single node runs without corosync
		conflicts = ringrules.BootConflicts(os.DirFS(h.path("/")))
	}
	for _, name := range foreign {
		if h.starts(name) && !slices.Contains(conflicts, name) {
			conflicts = append(conflicts, name)
		}
	}
	for _, name := range conflicts {
		// Stopping the unit could shut down Pacemaker's guests.
		out.warn("systemctl disable "+name, "%s.service is enabled and conflicts with the corosync instance that cmand starts", name)
	}
	if h.exists("/run/systemd/system") && !slices.ContainsFunc([]string{"cmand", "cman", "cmand-rgmanager", "rgmanager"}, h.starts) {
		out.advise("systemctl enable cmand", "cmand does not start at boot, so the node will not rejoin after a power failure or fencing")
	}
	return nil
}

// starts reports whether a service starts at boot: a systemd target wants its unit, or it has a SysV init
// link. It returns false for a masked unit, whose unit file reads as empty.
func (h *Host) starts(name string) bool {
	if unit := "/etc/systemd/system/" + name + ".service"; h.exists(unit) && h.read(unit) == "" {
		return false
	}
	return len(h.glob("/etc/systemd/system/*.wants/"+name+".service"))+len(h.glob("/etc/rc[2-5].d/S[0-9][0-9]"+name)) > 0
}

// runtimeWatchdog matches the setting that makes systemd open the watchdog device (systemd-system.conf(5)).
var runtimeWatchdog = regexp.MustCompile(`(?m)^\s*RuntimeWatchdogSec\s*=\s*(\S+)`)

// softdogRemedy avoids modules-load.d, which obeys Ubuntu's blacklist.
const softdogRemedy = `mkdir -p /etc/systemd/system/cmand.service.d; printf '[Service]\nExecStartPre=-/sbin/modprobe softdog\n' >/etc/systemd/system/cmand.service.d/softdog.conf; ` +
	"systemctl daemon-reload; systemctl restart cmand"

// watchdogDevice checks that cmand can use a watchdog device, which resets this node if its kernel hangs.
func watchdogDevice(ctx context.Context, h *host, out *notes) error {
	if len(h.Conf.Nodes) < 2 {
		return nil // a single node cannot lose quorum
	}
	if len(h.glob("/dev/watchdog*")) == 0 {
		out.advise(softdogRemedy, "there is no watchdog device, so only a fence device can reset the node if its kernel hangs")
	} else if h.Watchdog != nil {
		if armed, err := h.Watchdog(ctx); err == nil { // the check "cmand" reports a stopped node
			watchdogDriver(h, armed, out)
		}
	}
	for _, file := range append([]string{"/etc/systemd/system.conf"}, h.glob("/etc/systemd/system.conf.d/*.conf")...) {
		if m := runtimeWatchdog.FindStringSubmatch(h.read(file)); m != nil && m[1] != "0" && m[1] != "off" {
			out.warn("editor "+file+"; systemctl daemon-reexec", "systemd holds the watchdog device that cmand needs (RuntimeWatchdogSec=%s in %s); set the value to 0", m[1], file)
		}
	}
	return nil
}

// watchdogDriver reports what the driver has refused.
func watchdogDriver(h *host, armed watchdog.Armed, out *notes) {
	out.fact(driverFact, driverFact, armed.Driver)
	switch {
	case armed.Problem != "" && h.Conf.ReliesOnWatchdog(*h.Node):
		out.warn("systemctl restart cmand # after the repair", "%s", armed.Problem)
	case armed.Problem != "":
		out.advise("systemctl restart cmand # after the repair", "%s", armed.Problem)
	case armed.Pretimeout > 0:
		out.advise("wdctl", "the watchdog driver %q keeps a pretimeout of %v, so its timeout is %v", armed.Driver, armed.Pretimeout, armed.DeviceTimeout)
	case armed.Device && armed.DeviceTimeout != h.Conf.WatchdogTimeout:
		out.advise("wdctl", "the watchdog driver %q uses a timeout of %v instead of %v; fence_watchdog allows for that", armed.Driver, armed.DeviceTimeout, h.Conf.WatchdogTimeout)
	}
}

// powerKey matches logind's setting for the power button (logind.conf(5)).
var powerKey = regexp.MustCompile(`(?m)^\s*HandlePowerKey\s*=\s*(\S+)`)

// fenceMethods checks that the node has a fence method that works after it has lost power.
func fenceMethods(_ context.Context, h *host, out *notes) error {
	const waits = "every fence method of the node needs its BMC, which loses power with the node; after a power failure its services wait for fence_ack_manual"
	switch onlyBMC := h.Conf.FencedOnlyByBMC(*h.Node); {
	case onlyBMC && h.Conf.TwoNode:
		out.advise("ccs --setwitness # without shared storage, add a PDU as a second <method>", waits)
	case onlyBMC:
		out.advise("editor "+h.File+" # add a second <method>, such as a PDU, or fence_watchdog, which needs no device", waits)
	}
	return nil
}

// powerButton reports a node that would shut down gracefully, and so delay fencing, if its BMC simulated a
// press of the power button.
func powerButton(_ context.Context, h *host, out *notes) error {
	if !h.exists("/run/systemd/system") {
		return nil
	}
	pressed := slices.ContainsFunc(h.Node.Fence, h.Conf.UsesBMC)
	does := "poweroff"
	for _, file := range append([]string{"/etc/systemd/logind.conf"}, h.glob("/etc/systemd/logind.conf.d/*.conf")...) {
		if all := powerKey.FindAllStringSubmatch(h.read(file), -1); len(all) > 0 {
			does = all[len(all)-1][1]
		}
	}
	if pressed && does != "ignore" {
		out.advise(`mkdir -p /etc/systemd/logind.conf.d; printf '[Login]\nHandlePowerKey=ignore\n' >/etc/systemd/logind.conf.d/fence.conf; systemctl restart systemd-logind`,
			"a fence device that presses the power button triggers a graceful shutdown, which delays fencing by minutes; set HandlePowerKey=ignore")
	}
	return nil
}

// A file system is low on space if its free space is below both of these limits.
const (
	littleShare = 20 // divisor of the file system size, so the limit is 5%
	littleSpace = 256 << 20
)

// space checks the free space and inodes in the directories that cmand, corosync and libvirt write to.
func space(ctx context.Context, h *host, out *notes) error {
	if p := readiness.Probe(ctx, readiness.Node{Root: h.survey.Root}, readiness.SystemDisk(filepath.Dir(h.File), h.StateDir, h.RunDir)); p != nil {
		out.problem(*p, nil)
	}
	var errs error
	seen := map[Space]bool{} // file systems already checked, identified by their measurements
	for _, dir := range []string{filepath.Dir(h.File), h.StateDir, h.RunDir, "/var/log/cluster", "/var/lib/libvirt", "/var/log"} {
		s, err := h.Space(h.path(dir))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		errs = errors.Join(errs, err)
		if err != nil || seen[s] {
			continue
		}
		seen[s] = true
		if s.Free < littleSpace && s.Free < s.Size/littleShare {
			out.warn("df -h "+dir, "%s has %d MiB left; configuration updates or the start of cmand may fail", dir, s.Free>>20)
		}
		if s.Inodes > 0 && s.FreeInodes < s.Inodes/(5*littleShare) {
			out.warn("df -i "+dir, "%s has %d free inodes; configuration updates or the start of cmand may fail", dir, s.FreeInodes)
		}
	}
	return errs
}

// lines returns the nonblank lines of a configuration file, without comments.
func lines(text string) (all []string) {
	for line := range strings.Lines(text) {
		line, _, _ = strings.Cut(line, "#")
		if line = strings.TrimSpace(line); line != "" {
			all = append(all, line)
		}
	}
	return all
}
