package conf

import (
	"fmt"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// DefaultURI is the libvirt URI that hypervisor_uri="auto" selects for KVM
// (docs/dev/rhcs/rgmanager.md, "Virtual machines: actions").
const DefaultURI = "qemu:///system"

// Refusals returns one error for each unsupported or invalid attribute of the VM. Each error names the
// attribute (docs/dev/rhcs/rgmanager.md, "Virtual machines: attributes"). The errors from StartRefusals make
// a start fail, and the others make a migration fail.
func (vm *VM) Refusals() []error {
	refusals := vm.StartRefusals()
	_, migrate := vm.MigrateFlags()
	_, peer := vm.PeerURI("node")
	errs := []error{migrate, peer}
	if uri, err := vm.ConnectURI(DefaultURI); err == nil {
		errs = append(errs, Migratable(uri))
	}
	return append(refusals, slices.DeleteFunc(errs, func(err error) bool { return err == nil })...)
}

// StartRefusals returns the errors that prevent the VM from starting. It uses the messages of the RHCS vm
// agent where that agent had one.
func (vm *VM) StartRefusals() (refusals []error) {
	refuse := func(format string, args ...any) { refusals = append(refusals, fmt.Errorf(format, args...)) }
	switch {
	case vm.UseVirsh == "" || vm.UseVirsh == "1":
	case vm.UseVirsh == "0" && vm.XMLFile != "":
		refuse(`Cannot use xmlfile if use_virsh is set to 0`)
	case vm.UseVirsh == "0":
		refuse(`use_virsh "0": Cannot use qemu hypervisor without using virsh`)
	default:
		refuse(`use_virsh %q: expected 1`, vm.UseVirsh)
	}
	switch strings.ToLower(vm.Hypervisor) {
	case "", "auto", "qemu":
	default:
		refuse(`hypervisor %q: expected auto or qemu`, vm.Hypervisor)
	}
	if _, err := vm.ConnectURI(DefaultURI); err != nil {
		refusals = append(refusals, err)
	}
	if vm.XMLFile != "" && !filepath.IsAbs(vm.XMLFile) {
		refuse(`xmlfile %q: expected an absolute path`, vm.XMLFile)
	}
	if vm.Snapshot != "" && !filepath.IsAbs(vm.Snapshot) {
		refuse(`snapshot %q: expected the absolute path of a directory`, vm.Snapshot)
	}
	return refusals
}

// ConnectURI returns the libvirt URI from hypervisor_uri, or the given default if the attribute is empty or
// "auto". The URI must refer to this host, because a VM that is reached through another host would appear to
// run on both. qemu:///session becomes qemu:///system, because cmand runs as root and libvirt connects root
// to the system instance.
func (vm *VM) ConnectURI(auto string) (string, error) {
	uri := vm.HypervisorURI
	if uri == "" || uri == "auto" {
		return auto, nil
	}
	if uri == "qemu:///session" {
		return "qemu:///system", nil
	}
	u, err := url.Parse(uri)
	if err != nil {
		return "", fmt.Errorf("hypervisor_uri %q is not a valid URI", uri)
	}
	switch {
	case u.Host != "":
		return "", fmt.Errorf("hypervisor_uri %q refers to another host", uri)
	case (u.Scheme == "qemu" || u.Scheme == "qemu+unix") && (u.Path == "/system" || u.Path == "/session"):
	case u.Scheme == "test" && u.Path != "":
	default:
		return "", fmt.Errorf("hypervisor_uri %q: expected qemu:///system or qemu:///session", uri)
	}
	return uri, nil
}

// Migratable returns an error unless VMs of the libvirt instance at uri can be migrated. Only the system
// instance qualifies, because a migration connects to the target node's system socket.
func Migratable(uri string) error {
	if !slices.Contains([]string{"qemu:///system", "qemu+unix:///system"}, strings.SplitN(uri, "?", 2)[0]) {
		return fmt.Errorf("hypervisor_uri %q: only VMs on qemu:///system can be migrated", uri)
	}
	return nil
}

// PeerURI returns migration_uri with %s replaced by node, or nil if the attribute is empty or "auto". Only
// the URI's host and its SSH settings are used.
func (vm *VM) PeerURI(node string) (*url.URL, error) {
	if vm.MigrationURI == "" || vm.MigrationURI == "auto" {
		return nil, nil
	}
	u, err := url.Parse(strings.ReplaceAll(vm.MigrationURI, "%s", node))
	if err != nil || u.Hostname() == "" {
		return nil, fmt.Errorf("migration_uri %q has no host name", vm.MigrationURI)
	}
	if strings.HasPrefix(u.Scheme, "xen") {
		return nil, fmt.Errorf("migration_uri %q is not a QEMU URI", vm.MigrationURI)
	}
	return u, nil
}

// MigrateFlag is one option in migrate_options.
type MigrateFlag struct {
	Name   string // as in virsh migrate(1), such as --bandwidth
	Number uint64 // the argument, in the option's unit; 0 if the option takes none
}

// migrateUnits maps each supported flag of virsh migrate(1) to the unit of its numeric argument, or to ""
// if it takes none. The argument is the next word or follows "=". Storage copying and post-copy are not
// supported, because a migration's SSH tunnel forwards only two sockets, one to libvirtd and one to QEMU,
// and they need more.
var migrateUnits = map[string]string{
	"--live": "", "--p2p": "", "--tunnelled": "", "--verbose": "", "--undefinesource": "", "--persistent": "",
	"--unsafe": "", "--auto-converge": "", "--compressed": "", "--abort-on-error": "", "--change-protection": "", "--suspend": "",
	"--bandwidth": "MiB/s", "--auto-converge-initial": "percent", "--auto-converge-increment": "percent", "--comp-xbzrle-cache": "bytes",
	"--parallel": "", "--parallel-connections": "connections",
}

// MigrateFlags parses migrate_options. The error names the unsupported word in migrate_options or in the
// migrate attribute.
func (vm *VM) MigrateFlags() ([]MigrateFlag, error) {
	if vm.Migrate != "" && vm.Migrate != "live" && vm.Migrate != "pause" {
		return nil, fmt.Errorf("migrate %q: expected live or pause", vm.Migrate)
	}
	var flags []MigrateFlag
	words := strings.Fields(vm.MigrateOptions)
	for i := 0; i < len(words); i++ {
		name, value, given := strings.Cut(words[i], "=")
		unit, ok := migrateUnits[name]
		if !ok || unit == "" && given {
			return nil, fmt.Errorf("migrate_options: %q is not supported", words[i])
		}
		flag := MigrateFlag{Name: name}
		if unit != "" {
			if !given && i+1 < len(words) {
				i++
				value = words[i]
			}
			n, err := strconv.ParseUint(value, 10, 32)
			if err != nil || n == 0 {
				return nil, fmt.Errorf("migrate_options: %s %q is not a number of %s", name, value, unit)
			}
			if name == "--parallel-connections" && n > maxParallelConnections {
				return nil, fmt.Errorf("migrate_options: %s %d exceeds the maximum of %d", name, n, maxParallelConnections)
			}
			flag.Number = n
		}
		flags = append(flags, flag)
	}
	return flags, nil
}
