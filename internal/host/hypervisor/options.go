package hypervisor

import (
	"fmt"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/model/conf"
)

// migrateFlags maps the migrate_options that take no argument to libvirt flags. Options mapped to 0
// request behavior that is already the default, or only choose who coordinates the migration, which is always cmand.
var migrateFlags = map[string]libvirt.DomainMigrateFlags{
	"--live":              0,
	"--p2p":               0,
	"--tunnelled":         0,
	"--verbose":           0,
	"--undefinesource":    0,
	"--persistent":        libvirt.MIGRATE_PERSIST_DEST,
	"--unsafe":            libvirt.MIGRATE_UNSAFE,
	"--auto-converge":     libvirt.MIGRATE_AUTO_CONVERGE,
	"--compressed":        libvirt.MIGRATE_COMPRESSED,
	"--abort-on-error":    libvirt.MIGRATE_ABORT_ON_ERROR,
	"--change-protection": libvirt.MIGRATE_CHANGE_PROTECTION,
	"--parallel":          libvirt.MIGRATE_PARALLEL,
	"--suspend":           libvirt.MIGRATE_PAUSED,
}

// migrateNumbers maps the migrate_options that take a number to functions that set the parameter.
var migrateNumbers = map[string]func(p *libvirt.DomainMigrateParameters, n uint64){
	"--bandwidth": func(p *libvirt.DomainMigrateParameters, n uint64) {
		p.BandwidthSet, p.Bandwidth = true, n
	},
	"--auto-converge-initial": func(p *libvirt.DomainMigrateParameters, n uint64) {
		p.AutoConvergeInitialSet, p.AutoConvergeInitial = true, int(n)
	},
	"--auto-converge-increment": func(p *libvirt.DomainMigrateParameters, n uint64) {
		p.AutoConvergeIncrementSet, p.AutoConvergeIncrement = true, int(n)
	},
	"--parallel-connections": func(p *libvirt.DomainMigrateParameters, n uint64) {
		p.ParallelConnections = int(n) // withStreams sets the final value
	},
	"--comp-xbzrle-cache": func(p *libvirt.DomainMigrateParameters, n uint64) {
		p.CompressionXBZRLECacheSet, p.CompressionXBZRLECache = true, n
		p.CompressionSet, p.Compression = true, "xbzrle" // libvirt tunes only a method that is named
	},
}

// migration translates a VM's attributes into libvirt's migration flags and parameters. If `persistent` is
// set, the definition moves too: afterwards the domain is defined on the target and not on this node. The
// tunnelled attribute needs no flag, because every migration uses SSH.
func migration(vm *conf.VM, persistent bool) (libvirt.DomainMigrateFlags, *libvirt.DomainMigrateParameters, error) {
	options, err := vm.MigrateFlags()
	if err != nil {
		return 0, nil, err
	}
	var flags libvirt.DomainMigrateFlags
	params := &libvirt.DomainMigrateParameters{}
	if vm.Migrate != "pause" {
		flags |= libvirt.MIGRATE_LIVE
	}
	if vm.Migrate != "pause" && !vm.NoAutoConverge {
		flags |= libvirt.MIGRATE_AUTO_CONVERGE
		params.AutoConvergeInitialSet, params.AutoConvergeInitial = true, throttleInitial
		params.AutoConvergeIncrementSet, params.AutoConvergeIncrement = true, throttleIncrement
	}
	if persistent {
		flags |= libvirt.MIGRATE_PERSIST_DEST | libvirt.MIGRATE_UNDEFINE_SOURCE
	}
	for _, o := range options {
		set, number := migrateNumbers[o.Name]
		flag, known := migrateFlags[o.Name]
		switch {
		case number:
			set(params, o.Number)
		case known:
			flags |= flag
		default:
			return 0, nil, fmt.Errorf("migrate_options: %s is not supported", o.Name)
		}
	}
	if params.CompressionSet {
		flags |= libvirt.MIGRATE_COMPRESSED
	}
	return flags, params, nil
}

// wantedStreams returns the number of streams that the options ask for. The default is one, because QEMU 7.2 can crash
// if cmand exits during a parallel migration.
func wantedStreams(flags libvirt.DomainMigrateFlags, params *libvirt.DomainMigrateParameters) int {
	switch {
	case params.ParallelConnections > 0:
		return params.ParallelConnections
	case flags&libvirt.MIGRATE_PARALLEL != 0:
		return defaultStreams
	}
	return 1
}

// withStreams sets n parallel connections in params and returns the matching flags. 0 turns parallel migration
// off.
func withStreams(n int, flags libvirt.DomainMigrateFlags, params *libvirt.DomainMigrateParameters) libvirt.DomainMigrateFlags {
	params.ParallelConnectionsSet, params.ParallelConnections = n > 0, n
	if n == 0 {
		return flags &^ libvirt.MIGRATE_PARALLEL
	}
	return flags | libvirt.MIGRATE_PARALLEL
}
