package sim

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"

	"fangnetz/internal/admin/scenario"
	"fangnetz/internal/model/cluster"
)

// Schedule is all that happens to one cluster, and when. The seed decides on
// what is left to chance: how long things take.
type Schedule struct {
	Seed     uint64
	Commands []Command
	settings settings
	taken    func(p *process, d cluster.Delivery) // Sim.taken
	observe  func(*Sim)                           // is called before the run begins, and must not change it; may be nil
	// safetyOnly lets the run continue past every failure but those of the safetyChecks.
	safetyOnly bool
	quietTPMs  bool // the guests write to their TPMs only on command
}

// Command is a scenario's command at a time, milliseconds after the beginning.
type Command struct {
	At int64
	scenario.Command
}

func (c Command) String() string { return fmt.Sprintf("%d %s", c.At, c.Command) }

// allVMs are all machines that there may be.
var allVMs = []string{"a", "b", "c", "d"}

func nodeName(id cluster.NodeID) string { return "node" + id.String() }

// New makes up a schedule.
func New(seed uint64) *Schedule {
	r := rand.New(rand.NewPCG(seed, 1<<32))
	p := &Schedule{Seed: seed, settings: randomSettings(r)}
	at := int64(10_000)
	if r.IntN(4) == 0 {
		at = between(r, 0, 10_000)
	}
	g := generator{r, p.settings, pick(r, p.settings.nodes...)}
	for range 1 + r.IntN(14) {
		p.addLines(late(g.next(), at))
		if r.IntN(3) == 0 {
			at += between(r, 0, 200)
		} else {
			at += between(r, 200, 12_000)
		}
	}
	p.addProofs()
	return p
}

// addLines adds commands that each begin with their time.
func (p *Schedule) addLines(lines []string) {
	for _, line := range lines {
		word, text, _ := strings.Cut(line, " ")
		at, _ := strconv.ParseInt(word, 10, 64)
		p.add(at, text)
	}
}

// generator makes up what happens next.
type generator struct {
	r     *rand.Rand
	set   settings
	guest cluster.NodeID // that is taken out of cluster.conf, and put in again: always the same one, so that old lists have no majority
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func (g generator) node() string { return nodeName(pick(g.r, g.set.nodes...)) }

func (g generator) service() string { return "vm:" + pick(g.r, g.set.services...).name }

// next returns a few lines, each of a delay and a command. It draws a number, and
// happening.go says what that stands for; the numbers that are left are requests.
func (g generator) next() []string {
	h := happening{g, g.node(), g.service(), ""}
	if g.r.IntN(2) == 0 {
		h.after = fmt.Sprintf(" after %d", 1+g.r.IntN(25))
	}
	number := g.r.IntN(56)
	for _, kind := range []func(int) []string{h.hosts, h.network, h.power, h.vmFaults, h.administrators} {
		if lines := kind(number); lines != nil {
			return lines
		}
	}
	line := "0 " + pick(g.r, "enable", "enable", "disable", "stop", "restart", "relocate", "migrate", "migrate", "migrate",
		"freeze", "unfreeze", "convalesce") + " " + h.svc
	if f := strings.Fields(line)[1]; f == "migrate" || (f == "enable" || f == "relocate") && g.r.IntN(2) == 0 {
		line += " on " + g.node()
	}
	return []string{line + " at " + h.n}
}

// late moves what next has returned.
func late(lines []string, by int64) []string {
	moved := make([]string, len(lines))
	for i, line := range lines {
		delay, text, _ := strings.Cut(line, " ")
		d, _ := strconv.ParseInt(delay, 10, 64)
		moved[i] = fmt.Sprintf("%d %s", d+by, text)
	}
	return moved
}
