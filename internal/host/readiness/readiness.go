// Package readiness answers one question without starting anything: can this VM run on this
// node? Check compares a libvirt definition with the node's storage, networks, secrets, firmware,
// CPU and devices. Probe examines one thing that running VMs depend on. Neither keeps any state.
package readiness

import (
	"context"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/host/diskuse"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/vmrecord"
	"fangnetz/internal/sys/netlink"
)

// Problem is one unmet requirement of a VM.
type Problem struct {
	Need     cluster.Need  // zero if the check of the VM did not finish
	Cause    cluster.Cause `json:",omitempty"` // empty in the answer of release 0.8
	Severity cluster.Severity
	Check    string // the name of the check, as in the findings of cmand doctor
	Text     string // names the object, but neither the VM nor the node
	Command  string `json:",omitempty"` // shell command that fixes or diagnoses the problem
	// TreeText replaces Text for a <service>, unless it is empty.
	TreeText string `json:"-"`
}

// Problems is the result for one VM. An empty list means that the VM is ready.
type Problems []Problem

// maxSummary is the maximum length of a summary in bytes. Every node keeps the summaries in memory.
const maxSummary = 400

// Summary joins the texts of the problems of the given severities.
func (ps Problems) Summary(of ...cluster.Severity) string {
	var texts []string
	for _, p := range ps {
		if slices.Contains(of, p.Severity) {
			texts = append(texts, p.Text)
		}
	}
	text := strings.Join(texts, "; ")
	if len(text) > maxSummary {
		text = strings.ToValidUTF8(text[:maxSummary], "") + "..."
	}
	return text
}

// Request specifies what to check.
type Request struct {
	VMs []conf.Service // may include <service>s
	// Config is the text of cluster.conf, if there is a <service> to check.
	Config string `json:",omitempty"`
	// MigrateTo lists the nodes to which this node might migrate each VM, keyed by service name.
	MigrateTo map[string][]string
	// Memory holds the result of DirectPaths. The encoding of a conf.VM is part of the protocol, and lacks that field.
	Memory map[string]conf.MemoryPath `json:",omitempty"`
	// Live is the XML of a running VM, which must be the only entry in the field VMs. If set, it is checked
	// instead of the definition for the next start.
	Live string
	// LiveStorage is the storage of that VM as its node sees it now. If set, it replaces the one in the VM's record.
	LiveStorage vmrecord.StorageMap `json:",omitempty"`
	// Guests describes the VMs as they run on other nodes. If set, nothing else is checked.
	Guests []Guest `json:",omitempty"`
	// Pinned names the services that only one node may run. Their disks need not be shared.
	Pinned []string `json:",omitempty"`
	// Hung lists the objects, such as NFS mounts, whose probes hang. The check reports them as hung without
	// accessing them.
	Hung    []cluster.Need `json:",omitempty"`
	Timeout time.Duration
	// Overdue lists, by VM, the objects whose probes have hung or failed for that VM's fault_timeout.
	Overdue map[string][]cluster.Need `json:",omitempty"`
}

// Pinned returns the value of Request.Pinned for a configuration.
func Pinned(c *conf.Config) (services []string) {
	for _, svc := range c.Services {
		if svc.VM != nil && len(c.AllowedNodes(svc.Domain)) == 1 {
			services = append(services, svc.FullName())
		}
	}
	return services
}

// Report is the result of Check on one node.
type Report struct {
	HostUUID string              `json:",omitempty"` // libvirt's host UUID; empty if unknown
	Problems map[string]Problems `json:",omitempty"` // keyed by service name; ready VMs are left out
	// Uses holds the objects that each VM depends on, such as mounts and bridges, keyed by service name.
	// They are to be probed continuously.
	Uses map[string][]Target `json:",omitempty"`
	// Devices holds the paths in /dev that each service uses. Their sizes are to be watched.
	Devices map[string][]string `json:",omitempty"`
	Hooks   bool                `json:",omitempty"` // libvirt has QEMU hook scripts
	CPU     string              `json:",omitempty"` // see HostCPU
	// Features is cluster.NodeHealth.Features. It is set only if a checked VM sees the host's CPU.
	Features []string `json:",omitempty"`
	// Wired lists the node's links that have an uplink, and Portless those that certainly have none.
	Wired    []string `json:",omitempty"`
	Portless []string `json:",omitempty"`
	// Passthrough holds the VMs that see the host's CPU. For a VM that runs on the node, its live XML counts.
	Passthrough map[string]bool `json:",omitempty"`
	Guests      []Guest         `json:",omitempty"` // the running VMs among those of Request.MigrateTo
	// Services has an entry for each <service> whose check has finished.
	Services map[string]cluster.ServiceFacts `json:",omitempty"`
}

// Node gives the check access to the local node.
type Node struct {
	Root string // prefix of all paths; empty except in tests
	// Definition returns the XML from which the cluster would start the VM. If that XML is empty, the
	// definition in the node's libvirt is checked.
	Definition func(svc conf.Service) (string, error)
	// ImageStorage returns the storage on which the VM last used its images. It is nil if there are no VM records.
	ImageStorage func(svc conf.Service) vmrecord.StorageMap
	// Chains returns that part of the VM's record, and Managed the disks of all VMs. Both are nil if there are no VM records.
	Chains  func(svc conf.Service) vmrecord.Chains
	Managed func() []diskuse.VM
	// Temporary is vmrecord.Record.TemporaryImages. It is nil if there are no VM records.
	Temporary func(svc conf.Service) []string
	// LastLibvirt returns the version of the libvirt that ran the VM last, or 0. It is nil if there are no VM records.
	LastLibvirt func(svc conf.Service) uint32
	// Rescans lets the check rescan a device that the VM has at a larger size.
	Rescans bool
	// Links lists the network interfaces. If it is nil, the kernel is asked.
	Links func() (netlink.Links, error)
	// Libvirt returns the libvirtd that the VM belongs to.
	Libvirt func(svc conf.Service) (Libvirt, error)
	// Requirements examines a <service> in a cluster.conf. If it is nil, no <service> is checked.
	Requirements func(ctx context.Context, config string, svc conf.Service) (cluster.Requirements, error)
	// Login connects to libvirtd on another node as a migration of the VM would, and tests its direct path.
	Login func(ctx context.Context, svc conf.Service, node string) error
}

// quote quotes a name as a single argument of a suggested shell command.
func quote(s string) string { return cluster.ShellWord(s) }
