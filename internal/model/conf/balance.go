package conf

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/beevik/etree"
)

// The values of <rm balance>, apart from "off".
const (
	BalanceAdvise = "advise"
	BalanceAuto   = "auto"
)

const (
	defaultBalanceThreshold = 85
	minBalanceThreshold     = 10
	maxBalanceThreshold     = 99
)

// Balance holds the settings for balancing by load. The zero value is the default.
type Balance struct {
	Mode    string // empty if balancing is off
	Percent int    // balance_threshold; 0 means the default
}

// Threshold returns the percentage of its CPUs above which a node becomes busy.
func (b Balance) Threshold() int { return cmp.Or(b.Percent, defaultBalanceThreshold) }

func (r *reader) balance(rm *etree.Element) (b Balance) {
	text, _ := attr(rm, "balance")
	switch mode := strings.ToLower(text); mode {
	case "", "off":
	case BalanceAdvise, BalanceAuto:
		b.Mode = mode
	default:
		r.ignore(rm, "balance", "balance %q is ignored: expected off, advise or auto", text)
	}
	const key = "balance_threshold"
	text, given := attr(rm, key)
	switch n, _ := strconv.Atoi(text); {
	case !given || n == defaultBalanceThreshold:
	case n < minBalanceThreshold || n > maxBalanceThreshold:
		r.ignore(rm, key, "%s %q is ignored: expected a whole number from %d to %d", key, text, minBalanceThreshold, maxBalanceThreshold)
	default:
		b.Percent = n
	}
	return b
}

// optOut reads an attribute whose default is yes.
func (r *reader) optOut(e *etree.Element, key string, out *bool) {
	takesPart := !*out
	r.yes(e, key, &takesPart)
	*out = !takesPart
}

// ArrivesPaused reports whether migrate_options leave the guest paused after a migration.
func (vm *VM) ArrivesPaused() bool {
	return slices.Contains(strings.Fields(vm.MigrateOptions), "--suspend")
}

// Unthrottled returns a copy of the VM whose migration does not slow the guest's CPUs.
func (vm VM) Unthrottled() *VM {
	vm.NoAutoConverge = true
	flags, err := vm.MigrateFlags()
	if err != nil {
		return &vm // the migration reports the error
	}
	var kept []string
	for _, f := range flags {
		switch {
		case strings.HasPrefix(f.Name, "--auto-converge"):
		case f.Number != 0:
			kept = append(kept, fmt.Sprintf("%s=%d", f.Name, f.Number))
		default:
			kept = append(kept, f.Name)
		}
	}
	vm.MigrateOptions = strings.Join(kept, " ")
	return &vm
}
