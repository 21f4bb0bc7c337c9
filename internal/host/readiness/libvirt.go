package readiness

import (
	"context"

	"fangnetz/internal/model/domxml"
)

// Unmet is the error for a requirement that is known not to be met. Its text follows the name of the
// required object in a message, as in "... is not defined". Every other error means that the result is unknown.
type Unmet string

func (u Unmet) Error() string { return string(u) }

// Common unmet requirements.
const (
	Undefined Unmet = "is not defined"
	Missing   Unmet = "does not exist"
	NoValue   Unmet = "has no value"
)

// Libvirt looks objects up in one libvirtd (package hypervisor).
type Libvirt interface {
	HostUUID(ctx context.Context) (string, error)
	// Ping makes the cheapest call that libvirtd answers.
	Ping(ctx context.Context) error
	// Definition returns the XML for the VM's next start or, if `live` is set, the XML of the running VM.
	Definition(ctx context.Context, vm string, live bool) (string, error)
	// Domain returns the UUID and state of a domain. The UUID is empty if no domain has the name.
	Domain(ctx context.Context, vm string) (uuid string, active bool, err error)
	// Job describes the libvirt job that prevents a migration, and the remedy. It returns "" if there is
	// none.
	Job(ctx context.Context, vm string) (string, error)
	Pool(ctx context.Context, name string) (Object, error)
	// VolumePath returns the path of a volume. If `refresh` is set and the volume is unknown, it refreshes
	// the pool.
	VolumePath(ctx context.Context, pool, volume string, refresh bool) (string, error)
	Network(ctx context.Context, name string) (Object, error)
	// Filter returns the XML of a network filter.
	Filter(ctx context.Context, name string) (string, error)
	// Secret succeeds if the secret exists and has a value.
	Secret(ctx context.Context, s domxml.Secret) error
	// Capabilities returns the domain capabilities XML.
	Capabilities(ctx context.Context, p Platform) (string, error)
	// CompareCPU succeeds unless libvirt would refuse to start a VM because of its <cpu>.
	CompareCPU(ctx context.Context, p Platform, cpu string) error
	// CPUFeatures returns the sorted features of the host's CPU that a type of domain can have.
	CPUFeatures(ctx context.Context, domainType string) ([]string, error)
	// Understands succeeds unless libvirt is older than the version `writtenBy`, and would reject the definition.
	Understands(ctx context.Context, definition string, writtenBy uint32) error
}

// Object is a storage pool or a virtual network.
type Object struct {
	Active, Autostart bool
	XML               string
}

// Platform selects an emulator and machine type. Empty fields mean libvirt's defaults.
type Platform struct{ Emulator, Arch, Machine, Type string }
