package sim

// usage counts how often checks were evaluated, and how often each exemption suspended them.
type usage map[counter]tally

// counter selects one line of a usage.
type counter struct {
	check check
	name  string // of an exemption, or one of the constants below
}

const (
	evaluations  = "(evaluations)"
	anyExemption = "(any exemption)"
)

type tally struct {
	uses       int
	decided    int // uses in which the outcome of the check was known
	violations int // decided uses in which the check was broken
}

func (u usage) count(c counter, more tally) {
	t := u[c]
	u[c] = tally{t.uses + more.uses, t.decided + more.decided, t.violations + more.violations}
}
