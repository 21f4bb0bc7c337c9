package sim

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// trait describes what a fault does to its victim.
type trait uint

const (
	killsGuests trait = 1 << iota // the victim's guests may be switched off hard
	staysDead                     // the victim cannot be switched on until the repair
	cutsOff                       // the victim reaches no other node
	unfit                         // the victim can start no guest
	losesWitness
	instant    // it is an event, which the repair of another fault cannot undo
	needsBMC   // a cluster without BMCs cannot have it
	actsLate   // it can do harm long after it has begun
	crashesVM  // it ends the victim's guest at once
	losesState // the victim returns with an old or empty system disk
)

// fault is a row of the first table in docs/failures.md.
//
// In its commands, N is the victim, VM the victim's guest, and ALL stands for all nodes. A command with O is given once
// for each other node.
type fault struct {
	name, row     string
	begin, repair string
	seconds       int64 // until the repair; 0 if the fault lasts until the guests have been judged
	traits        trait
}

func (f fault) has(t trait) bool { return f.traits&t != 0 }

const (
	switchFails, switchReturns   = "part ALL; agent fails power ALL", "heal; agent works ALL"
	storageFails, storageReturns = "break io ALL; witness stalls ALL 9999999", "repair io ALL; witness stalls ALL 0"
	pathHangs, pathReturns       = "break storage N; witness stalls N 9999999", "repair storage N; witness stalls N 0"
)

// faults is the table for TestLosses and TestSweep.
var faults = []fault{
	{"qemu", "A guest's QEMU", "crash VM", "", 1, instant | crashesVM},
	{"cmand", "cmand", "killed N", "up N", 1, instant},
	{"corosync", "corosync", "lose N", "", 1, instant},
	{"libvirtd", "libvirtd", "mute N 9999999", "mute N 0", 0, unfit | instant | actsLate},
	{"sysdisk", "Write access to a system disk", "disk N full", "disk N works", 0, unfit | actsLate},
	{"host", "A host", "gone N; down N", "up N", 0, killsGuests | staysDead | instant},
	{"panic", "A host's kernel", "panic N", "up N", 120, killsGuests | instant},
	{"bmc", "A BMC", "agent fails power N", "agent works N", 0, needsBMC},
	{"cord", "A host and its BMC", "agent fails power N; gone N; down N", "agent works N; up N", 0, killsGuests | staysDead | needsBMC},
	{"link30", "A host's cluster link, for 30 seconds", "part N O", "heal", 30, 0},
	{"link", "A host's cluster link", "part N O", "heal", 0, killsGuests | cutsOff},
	{"uplink", "A host's uplink for the guests", "break uplink N", "repair uplink N", 0, unfit},
	{"switch10", "The switch, for 10 seconds", switchFails, switchReturns, 10, 0},
	{"switch120", "The switch, for 2 minutes", switchFails + "; " + storageFails, switchReturns + "; " + storageReturns, 120, 0},
	{"switch300", "The switch, for 5 minutes", switchFails + "; " + storageFails, switchReturns + "; " + storageReturns, 300, killsGuests},
	{"path", "One of two storage paths", pathHangs, pathReturns, 15, 0},
	{"io", "A host's storage", "break io N; witness stalls N 9999999", "repair io N; witness stalls N 0", 0, killsGuests | unfit | losesWitness},
	{"hung", "A host's storage, if requests hang", pathHangs, pathReturns, 0, killsGuests | unfit | losesWitness},
	{"storage300", "The storage, for 5 minutes", storageFails, storageReturns, 300, 0},
	{"witness", "The witness", "witness stalls ALL 9999999", "witness stalls ALL 0", 0, losesWitness | actsLate},
	{"power", "All power, for 5 minutes", "down ALL", "up ALL", 300, killsGuests | instant},
}

// stateLosses are played only as one of two faults. They take a host away for as long as its row does.
var stateLosses = []fault{
	{"restore", "A host", "down N; restore N", "up N", 60, killsGuests | instant | losesState},
	{"reinstall", "A host", "down N; wipe N", "up N", 60, killsGuests | instant | losesState},
}

func faultNamed(name string) (fault, bool) {
	faults := slices.Concat(faults, stateLosses)
	i := slices.IndexFunc(faults, func(f fault) bool { return f.name == name })
	if i < 0 {
		return fault{}, false
	}
	return faults[i], true
}

// strike is a fault of one node, or of all if node is 0.
type strike struct {
	fault
	node int
	at   int64
}

func (k strike) String() string    { return fmt.Sprintf("%s:%d", k.name, k.node) }
func (k strike) hits(h *host) bool { return k.node == 0 || k.node == int(h.ID) }
func (k strike) ends() int64       { return k.at + 1000*cmp.Or(k.seconds, 1<<30) }

// commands fills in a template for a node of a cluster.
func commands(template string, node, nodes int) (lines []string) {
	var all []string
	for i := range nodes {
		all = append(all, fmt.Sprint("node", i+1))
	}
	own := max(node, 1) - 1
	words := strings.NewReplacer("ALL", strings.Join(all, " "), "EVERY", "vm:"+strings.Join(allVMs[:min(nodes, len(allVMs))], " vm:"),
		"N", all[own], "P", all[(own+1)%nodes], "VM", "vm:"+allVMs[own])
	for line := range strings.SplitSeq(words.Replace(template), "; ") {
		if line == "" {
			continue
		}
		for _, other := range slices.Delete(slices.Clone(all), own, own+1) {
			lines = append(lines, strings.Replace(line, "O", other, 1))
		}
	}
	return slices.Compact(lines)
}

// addStrikes adds faults and their repairs. A repair neither switches a dead host on, nor ends another fault.
func (p *Schedule) addStrikes(strikes []strike) {
	add := func(at int64, template string, node int) {
		for _, line := range commands(template, node, len(p.settings.nodes)) {
			for _, k := range strikes {
				if k.has(staysDead) && k.at <= at && strings.HasPrefix(line, "up") {
					line = strings.Replace(line, fmt.Sprint(" node", k.node), "", 1)
				}
			}
			p.add(at, line)
		}
	}
	for _, k := range strikes {
		if add(k.at, k.begin, k.node); k.seconds == 0 {
			continue
		}
		add(k.ends(), k.repair, k.node)
		for _, o := range strikes {
			if outlasts := o.at < k.ends() && k.ends() < o.ends(); outlasts && !o.has(instant) && !k.has(instant) {
				add(k.ends(), o.begin, o.node)
			}
		}
	}
}

// failuresPage is docs/failures.md, followed by docs/rare-failures.md.
var failuresPage = sync.OnceValue(func() (text string) {
	for _, name := range []string{"failures.md", "rare-failures.md"} {
		page, err := os.ReadFile("../../../docs/" + name)
		if err != nil {
			panic(err)
		}
		text += string(page)
	}
	return text
})

// lossRows returns the cells for a pair and for three nodes, by the bold words of each row in the first table.
var lossRows = sync.OnceValue(func() map[string][]string {
	first := strings.Split(failuresPage(), "\n|---")[1]
	rows := map[string][]string{}
	for _, row := range regexp.MustCompile(`(?m)^\| \*\*(.*?)\*\*.*? \| (.*?) \| (.*?) \|`).FindAllStringSubmatch(first, -1) {
		rows[row[1]] = row[2:]
	}
	return rows
})

var secondsRange = regexp.MustCompile(` after (\d+)–(\d+) s`)

// secondsIn returns the range of seconds in a cell. A guest that keeps running has none.
func secondsIn(cell string) (least, most int64) {
	if found := secondsRange.FindStringSubmatch(cell); found != nil {
		least, _ = strconv.ParseInt(found[1], 10, 64) // the pattern has only digits
		most, _ = strconv.ParseInt(found[2], 10, 64)
	}
	return least, most
}

// outage returns the seconds for which the table lets the fault keep a guest from working.
func (f fault) outage(nodes int) int64 {
	_, most := secondsIn(lossRows()[f.row][nodes-2])
	return max(most, f.seconds)
}
