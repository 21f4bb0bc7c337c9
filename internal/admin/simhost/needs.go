package simhost

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"fangnetz/internal/model/cluster"
)

// needs maps the name of each need, a host resource that VMs depend on, to the problem reported when it is
// broken. "probe" and "slow-probe" affect no guest.
var needs = map[string]cluster.Problem{
	"disk":       {Need: cluster.Need{Kind: "file", Name: "disk"}, Severity: cluster.Blocker, Text: "the disk does not exist"},
	"sharing":    {Need: cluster.Need{Kind: "file", Name: "local"}, Severity: cluster.Unshared, Text: "the disk is on a local file system"},
	"mount":      {Need: cluster.Need{Kind: cluster.NeedCurrentDisk, Name: "disk"}, Severity: cluster.Blocker, Text: "the share is not mounted, so the disk is an old local copy"},
	"io":         {Need: cluster.Need{Kind: cluster.NeedMount, Name: "failing"}, Severity: cluster.Failing, Text: "the storage returns I/O errors"},
	"iso":        {Need: cluster.Need{Kind: cluster.NeedMount, Name: "iso", ReadOnly: true}, Severity: cluster.Failing, Text: "the ISO share returns I/O errors"},
	"storage":    {Need: cluster.Need{Kind: cluster.NeedMount, Name: "hanging"}, Severity: cluster.Hung, Text: "the storage does not respond"},
	"probe":      {Need: cluster.Need{Kind: cluster.NeedServer, Name: "probed"}, Severity: cluster.Failing, Text: "the probe of the storage fails"},
	"slow-probe": {Need: cluster.Need{Kind: cluster.NeedMount, Name: "probed"}, Severity: cluster.Hung, Text: "the probe of the storage does not return"},
	"uplink":     {Need: cluster.Need{Kind: cluster.NeedUplink, Name: "br0"}, Severity: cluster.Failing, Text: "the uplink has no carrier"},
}

// needUnlock is no problem in itself. Without it, the host keeps a VM's locks while "io" is broken, as on shared LVM.
const needUnlock = "unlock"

// The needs of a <service>. Only its start finds that they are broken.
const (
	needLUN     = "lun"      // the host lacks the device of its file system
	needSoleUse = "sole-use" // an administrator has mounted its file system on the host
)

// NeedNames lists the host resources that SetNeed can break.
func NeedNames() []string {
	return append(slices.Sorted(maps.Keys(needs)), needUnlock, needLUN, needSoleUse)
}

// SetNeed marks a host resource (see NeedNames) as broken or repaired for the given services on this host. It
// ignores the services that do not have that need.
func (h *Host) SetNeed(need string, broken bool, services ...string) {
	for _, name := range services {
		h.broken[need] = slices.DeleteFunc(h.broken[need], func(o string) bool { return o == name })
		if ofTree := need == needLUN || need == needSoleUse; broken && strings.HasPrefix(name, vmPrefix) != ofTree {
			h.broken[need] = append(h.broken[need], name)
		}
	}
}

// Broken reports whether any of the named host resources is broken for a VM on this host.
func (h *Host) Broken(service string, needs ...string) bool {
	return slices.ContainsFunc(needs, func(need string) bool { return slices.Contains(h.broken[need], service) })
}

// Health returns the problems that probes would find on this host.
func (h *Host) Health() (report cluster.NodeHealth) {
	cpu := strings.Split(h.CPU, "+")
	report.CPU, report.Features, report.Passthrough = cpu[0], slices.Sorted(slices.Values(cpu[1:])), h.Passthrough
	if len(h.broken) == 0 {
		return report
	}
	for _, need := range NeedNames() {
		if p, reported := needs[need]; reported && len(h.broken[need]) > 0 {
			p.Services = slices.Sorted(slices.Values(h.broken[need]))
			report.Problems = append(report.Problems, p)
		}
	}
	report.Locked = slices.DeleteFunc(slices.Sorted(slices.Values(h.broken["io"])), func(name string) bool { return !h.Broken(name, needUnlock) })
	return report
}

// unmet returns an error if one of the required host resources is broken for the service.
func (h *Host) unmet(service string, required ...string) error {
	for _, need := range required {
		if h.Broken(service, need) {
			return errors.New(needs[need].Text)
		}
	}
	return nil
}

// Unusable returns why QEMU on this host cannot open the disks of a VM, or nil if it can. It opens an old copy.
func (h *Host) Unusable(service string) error {
	return h.unmet(service, "disk", "io", "iso", "storage")
}

// LacksLUN returns an error if this host lacks the device of a <service>.
func (h *Host) LacksLUN(service string) error {
	if h.Broken(service, needLUN) {
		return fmt.Errorf("the LUN does not exist: %w", cluster.ErrLacking)
	}
	return nil
}

// DeviceUses returns the administrator's mount of the file system of a <service>, if there is one.
func (h *Host) DeviceUses(service string) []cluster.DeviceUse {
	if h.Broken(service, needSoleUse) {
		return []cluster.DeviceUse{{Path: "/dev/lun", By: "mounted on /mnt"}}
	}
	return nil
}

// OldCopy returns an error if this host has an old local copy in the place of a VM's shared disk.
func (h *Host) OldCopy(service string) error { return h.unmet(service, "mount") }

// Refusal returns the reason why cmand would not migrate a VM from another host to this one, or nil.
func (h *Host) Refusal(service string, from *Host) error {
	if text := h.Health().MoveObstacles(service, cluster.Move{Live: true, FromLocal: from.Broken(service, "sharing")}); text != "" {
		return errors.New(text)
	}
	return nil
}

// Loads lists the disk loads of a guest. A guest is busy after its start. The outstanding requests of a hidden disk
// show only in a drain, as with Ceph.
var Loads = []string{"busy", "idle", "hidden-busy", "hidden-idle"}

// SetLoad sets the disk load of a VM, if it runs on this host.
func (h *Host) SetLoad(service, load string) {
	if r := h.Runs[service]; r != nil {
		r.Idle, r.Hidden = strings.HasSuffix(load, "idle"), strings.HasPrefix(load, "hidden")
	}
}
