package sim

import "slices"

// Shrink leaves out of a schedule that fails all commands without which it
// still breaks the same invariant, as far as that is found out by leaving out
// ever smaller parts.
func (p *Schedule) Shrink() *Schedule {
	return p.shrinkBy(func(less *Schedule) string { return invariant(less.Run(nil)) })
}

// shrinkBy drops commands as long as the verdict stays the same.
func (p *Schedule) shrinkBy(verdict func(*Schedule) string) *Schedule {
	fails := func(commands []Command) string {
		return verdict(&Schedule{Seed: p.Seed, Commands: commands, settings: p.settings, safetyOnly: p.safetyOnly})
	}
	commands, want := p.Commands, fails(p.Commands)
	for size := (len(commands) + 1) / 2; size > 0; {
		smaller := false
		for i := 0; i < len(commands); {
			less := slices.Delete(slices.Clone(commands), i, min(i+size, len(commands)))
			if fails(less) == want {
				commands, smaller = less, true
			} else {
				i += size
			}
		}
		if !smaller || size > 1 {
			size /= 2
		}
	}
	return &Schedule{Seed: p.Seed, Commands: commands, settings: p.settings, safetyOnly: p.safetyOnly}
}

// invariant is the name of the one that err is about; empty: none.
func invariant(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()[:3]
}
