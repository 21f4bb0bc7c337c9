package sim

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"fangnetz/internal/model/cluster"
)

// operation is ordinary work on node N, whose guest is VM. P is the next node, and EVERY stands for all guests.
type operation struct{ name, prepare, command string }

var operations = []operation{
	{"idle", "", ""},
	{"migrate", "", "migrate VM on P at N"},
	{"drain", "", "drain at N"},
	{"undrain", "drain at N", "undrain at N"},
	{"rolling", "", "reboot all at N"},
	{"update", "", "update at N EVERY"},
	{"add", "", "update at N EVERY vm:d"},
	{"disk", "", "move-disk VM storing nothing 0"},
	{"start", "disable VM at N", "enable VM at N"},
	{"shutdown", "", "disable VM at N"},
	{"reboot", "", "shutdown N"},
	{"restart", "", "bounce N 3000"},
	{"failover", "", ""}, // begins with the fault "host"
}

// gaps are the milliseconds between two faults: before the first is noticed, during the reaction, and after it.
var gaps = []int64{2000, 25_000, 330_000}

// setupFiles are the files of ccs --setup, with one guest for each node. The name says whether a pair has a direct cable,
// and whether the storage is independent of the switch.
var setupFiles = sync.OnceValue(func() map[string]settings {
	return map[string]settings{"pair": defaultSettings(2, 2, "/witness"), "three": defaultSettings(3, 3, "/witness"),
		"pair-nobmc": watchdogSettings(2, 2), "three-nobmc": watchdogSettings(3, 3),
		"pair-cable": defaultSettings(2, 2, "/witness"), "pair-cable-nobmc": watchdogSettings(2, 2),
		"three-independent": defaultSettings(3, 3, "/witness").withIndependentWitness()}
})

// cell is one run of the sweep.
type cell struct {
	name    string
	set     settings
	op      operation
	strikes []strike
	seed    uint64 // decides the durations, and which node operates
}

// parseCell reads step/FILE/OPERATION or two/FILE/FAULT:NODE, and then any number of /FAULT:NODE/MILLISECONDS.
func parseCell(name string, seed uint64) (cell, error) {
	words := strings.Split(name, "/")
	if len(words) < 3 || len(words)%2 == 0 || setupFiles()[words[1]].file == "" {
		return cell{}, fmt.Errorf("%q is not the name of a cell", name)
	}
	c, strikes := cell{name: name, set: setupFiles()[words[1]], seed: seed}, words[3:]
	switch i := slices.IndexFunc(operations, func(o operation) bool { return o.name == words[2] }); {
	case words[0] == "two":
		strikes = slices.Concat([]string{words[2], "0"}, strikes)
	case i < 0:
		return cell{}, fmt.Errorf("%s: unknown operation %q", name, words[2])
	case words[2] == "failover":
		c.op, strikes = operations[i], slices.Concat([]string{fmt.Sprint("host:", c.actor()), "0"}, strikes)
	default:
		c.op = operations[i]
	}
	for pair := range slices.Chunk(strikes, 2) {
		word, number, _ := strings.Cut(pair[0], ":")
		f, known := faultNamed(word)
		node, nodeErr := strconv.Atoi(number)
		after, timeErr := strconv.ParseInt(pair[1], 10, 64)
		if !known || nodeErr != nil || timeErr != nil || node < 0 || node > c.nodes() {
			return cell{}, fmt.Errorf("%s: %s/%s is not FAULT:NODE/MILLISECONDS", name, pair[0], pair[1])
		}
		if c.hasCable() {
			f.begin, f.repair = bypassSwitch.Replace(f.begin), bypassSwitch.Replace(f.repair)
		}
		if c.isIndependent() {
			f.begin, f.repair = sparesStorage.Replace(f.begin), sparesStorage.Replace(f.repair)
		}
		c.strikes = append(c.strikes, strike{f, node, c.begins() + after})
	}
	return c, nil
}

// bypassSwitch leaves the ring whole. The witness is behind the switch.
var bypassSwitch = strings.NewReplacer(switchFails, "agent fails power ALL; witness stalls ALL 9999999", switchReturns, "agent works ALL; witness stalls ALL 0")

// sparesStorage lets the switch fail alone.
var sparesStorage = strings.NewReplacer(switchFails+"; "+storageFails, switchFails, switchReturns+"; "+storageReturns, switchReturns)

func (c cell) isIndependent() bool { return strings.Contains(c.name, "-independent") }
func (c cell) hasCable() bool      { return strings.Contains(c.name, "-cable") }
func (c cell) nodes() int          { return len(c.set.nodes) }
func (c cell) actor() int          { return int(2 - c.seed%2) }
func (c cell) hasBMCs() bool       { return slices.Contains(c.set.fencing, "power") }

func (c cell) losesState() bool {
	return slices.ContainsFunc(c.strikes, func(k strike) bool { return k.has(losesState) })
}

const preparedAt = 30_500

// begins returns the time of the operation, or of the first of two faults.
func (c cell) begins() int64 {
	if c.op.prepare != "" {
		return preparedAt + 21_000
	}
	return preparedAt
}

// schedule lets each guest change its TPM before and during the fault, so that a start on old state shows.
func (c cell) schedule() *Schedule {
	p := &Schedule{Seed: c.seed, settings: c.set, safetyOnly: true, quietTPMs: true}
	add := func(at int64, template string, node int) {
		for _, line := range commands(template, node, c.nodes()) {
			p.add(at, line)
		}
	}
	if add(0, "reboots; patient", 0); c.hasCable() {
		add(0, "cable", 0)
	}
	for i := range c.nodes() {
		add(15_000, "migrate VM on N", i+1)
		if add(26_000, "snapshot VM", i+1); len(c.strikes) > 0 {
			add(c.strikes[0].at+14_000, "snapshot VM", i+1)
		}
	}
	if c.losesState() {
		add(14_000, "backup ALL", 0)
	}
	add(preparedAt, c.op.prepare, c.actor())
	add(c.begins(), c.op.command, c.actor())
	p.addStrikes(c.strikes)
	return p
}

var (
	stepTrace    = regexp.MustCompile(`^(begins|does): |^view |^boots|^cmand (starts|ends)|^answer to`)
	routineTrace = regexp.MustCompile(`^(begins|does): (check|look|probe jobs|refresh record|compute|inquire|ask )`)
)

// steps returns a moment before the undisturbed operation, and one after each of its steps. Steps within 30 ms count
// as one. A step that is long enough for a fault to be noticed also gets a moment in its middle.
func (c cell) steps() ([]int64, error) {
	steps := []int64{c.begins() - 1000, c.begins() + 1}
	r := c.play(func(at int64, _ cluster.NodeID, what string) {
		last := steps[len(steps)-1]
		if c.op.name == "idle" || at <= last+30 || !stepTrace.MatchString(what) || routineTrace.MatchString(what) {
			return
		}
		if at > last+4000 {
			steps = append(steps, (last+at)/2)
		}
		steps = append(steps, at+1)
	})
	if len(r.harms) > 0 {
		return nil, fmt.Errorf("%s fails undisturbed: %v", c.name, r.harms)
	}
	rest := r.s.now - usualCalm + 2000
	return append(slices.DeleteFunc(steps, func(at int64) bool { return at >= rest }), rest+5000), nil
}

// nextStrikes returns each fault with each victim that the cell can still have.
func (c cell) nextStrikes() (strikes []strike) {
	possible := faults
	if c.op.name == "" && !c.losesState() {
		possible = slices.Concat(faults, stateLosses)
	}
	for _, f := range possible {
		pairsLink := c.nodes() == 2 && strings.Contains(f.begin, "O")
		switch {
		case f.has(needsBMC) && !c.hasBMCs():
		case pairsLink && f.has(cutsOff):
			strikes = append(strikes, strike{fault: f, node: 2})
		case pairsLink || strings.Contains(f.begin, "ALL"):
			strikes = append(strikes, strike{fault: f})
		default:
			for i := range c.nodes() {
				strikes = append(strikes, strike{fault: f, node: i + 1})
			}
		}
	}
	return slices.DeleteFunc(strikes, func(k strike) bool {
		return len(c.strikes) > 0 && c.strikes[0].has(staysDead) && c.strikes[0].node == k.node
	})
}

// allCells returns the names of each operation with each fault at each step, and of each ordered pair of faults.
func allCells(seed uint64) (names []string, err error) {
	extend := func(c cell, after int64) {
		for _, k := range c.nextStrikes() {
			names = append(names, fmt.Sprintf("%s/%s/%d", c.name, k, after))
		}
	}
	for _, file := range sorted(setupFiles()) {
		for _, op := range operations {
			c, err := parseCell("step/"+file+"/"+op.name, seed)
			if err != nil {
				return nil, err
			}
			steps, err := c.steps()
			if err != nil {
				return nil, err
			}
			for _, at := range steps {
				extend(c, at-c.begins())
			}
		}
		idle := cell{set: setupFiles()[file]}
		for _, k := range idle.nextStrikes() {
			for _, gap := range gaps {
				extend(cell{name: fmt.Sprintf("two/%s/%s", file, k), set: idle.set, strikes: []strike{k}}, gap)
			}
		}
	}
	return names, nil
}
