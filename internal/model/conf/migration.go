package conf

import (
	"cmp"
	"time"

	"github.com/beevik/etree"
)

const (
	// DefaultMaxDowntime is the default of migrate_max_downtime.
	DefaultMaxDowntime = 2 * time.Second

	maxDowntimeMillis      = 2_000_000 // QEMU's limit
	maxParallelConnections = 16        // limited because each connection needs its own SSH login
)

// DowntimeLimit returns the longest time for which a live migration may plan to pause the guest.
func (vm *VM) DowntimeLimit() time.Duration { return cmp.Or(vm.MaxDowntime, DefaultMaxDowntime) }

func (vm *VM) migrateTimeoutText() string {
	if !vm.MigrateTimeoutSet {
		return "none"
	}
	return sec(vm.MigrateTimeout)
}

// convergence reads migrate_auto_converge and migrate_max_downtime, which help the migration of a busy guest
// to finish.
func (r *reader) convergence(e *etree.Element, vm *VM) {
	throttle := !vm.NoAutoConverge
	r.yes(e, "migrate_auto_converge", &throttle)
	vm.NoAutoConverge = !throttle

	const key = "migrate_max_downtime"
	text, given := attr(e, key)
	if ms := atoi(text); isNumber(text) && ms >= 1 && ms <= maxDowntimeMillis {
		if limit := time.Duration(ms) * time.Millisecond; limit != vm.DowntimeLimit() {
			vm.MaxDowntime = limit
		}
	} else if given {
		r.ignore(e, key, "%s %q is ignored: expected 1 to %d milliseconds", key, text, maxDowntimeMillis)
	}
}
