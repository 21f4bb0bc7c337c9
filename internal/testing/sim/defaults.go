package sim

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"fangnetz/internal/admin/setup"
)

// defaultSettings returns the file of ccs --setup for that many nodes, with plain VMs.
func defaultSettings(nodes, vms int, witness string) settings {
	var list []setup.Node
	for i := range nodes {
		list = append(list, setup.Node{Name: fmt.Sprint("node", i+1), Address: fmt.Sprint("192.0.2.", i+1), User: "fence", Password: "secret", Cipher: setup.Ciphers[0]})
	}
	return setupSettings(list, vms, witness)
}

// watchdogSettings returns the file of ccs --setup --no-bmc.
func watchdogSettings(nodes, vms int) settings {
	var list []setup.Node
	for i := range nodes {
		list = append(list, setup.Node{Name: fmt.Sprint("node", i+1)})
	}
	return setupSettings(list, vms, "/witness")
}

func setupSettings(list []setup.Node, vms int, witness string) settings {
	set, err := givenSettings(string(setup.Recommended("sim", list, witness)))
	if err != nil {
		panic(err) // ccs --setup writes a setting that the simulation must learn
	}
	for _, name := range allVMs[:vms] {
		set.services = append(set.services, service{name: name, autostart: true})
	}
	set.file = set.editedFile()
	return set
}

// kind is a fault or a request, with its repair. Each part has commands that are separated by semicolons.
//
// N is a node, O another one, ALL all of them, and VM a VM. MS is the time until the repair. {a|b} is a choice, and
// "wait 5000" a random pause of at most that many milliseconds.
type kind struct{ begin, repair string }

// The pool of all faults and requests has states and events. Most bugs need a rare state and an event that meets it,
// so each schedule draws from both.
var (
	requestedStates = []kind{
		{"freeze VM at N", "unfreeze VM at O"},
		{"pause VM at N", "resume VM at O"},
		{"drain at N", "undrain at N"},
		{"lock at N", "unlock at O"},
		{"maintenance-on at N", "maintenance-off at O"},
		{"{hold|job} VM MS", ""},
		{"{virsh-start|virsh-start|running|moved} VM N", ""},
	}
	// A fault excuses a hard stop, so planned work often comes before the incidents.
	plannedWork = []kind{
		{"shutdown {N|N|ALL}", "up ALL"},
		{"{leave|stopall} N", "up ALL"},
		{"move-disk VM {switching|storing} {nothing|cut|down} {0|50}", "heal"},
		{"{running|moved} VM {N|O}; wait 30000; {stop|disable|restart} VM at N", "enable VM at O"},
	}
	faultyStates = []kind{
		{"{mute|stuck} N MS", ""},
		{"agent {fails|anyway|late|hangs|from1|lies|wrong} power N", "agent works N"},
		{"fails {start|stop|stop|migrate} VM {N|ALL} {cleanly|anyway|lost}", "works start VM ALL; works stop VM ALL; works migrate VM ALL"},
		{"fails store N cleanly", "works store N"},
		{"disk N full", "disk N works"},
		{"slow N {200|3000|20000}", "slow N 0"},
		{"break {io|storage|uplink} {N|ALL}", "repair io ALL; repair storage ALL; repair uplink ALL"},
		{"break {probe|slow-probe} N", "repair probe N; repair slow-probe N"},
		{"clock N {-7200|-60|3|60|7200}", ""},
		{"guest VM {idle|reports}", ""},
		{"backup N", "down {N|N|ALL}; restore N; wait 20000; up {N|ALL}"},
		{"backup ALL", "down ALL; restore ALL; up ALL"},
		{"upgrade N older", "upgrade N"},
		{"outage_timeout {0|20|240} at N", "outage_timeout {0|180} at O"},
		{"witness stalls {N|ALL} MS", ""},
		{"witness slow {N|ALL|ALL} {1000|3000|10000}", "witness slow ALL 0"},
		{"witness copied {N|ALL}", ""},
	}
	incidents = []kind{
		{"{down|panic} N", "up N"},
		{"down N after {1|2|3|5|8|13|21}", "up N"},
		{"down ALL", "up {N|ALL}"},
		{"agent {fails|hangs} power N; down N", "agent works N; up N"},
		{"agent fails power N; gone N", ""},
		{"killed N {|after 2|after 5|after 13}", "up N"},
		{"bounce {N|N|ALL} MS", ""},
		{"{stall|hang} N MS", ""},
		{"{ring|lose} N", ""},
		{"{cut|cut|firewall} N", "heal"},
		{"agent fails power {N|ALL}; cut N", "heal; agent works ALL"},
		{"switch {MS|MS|200000} {0|20000|60000} {|storage}", ""},
		{"agent fails power N; outage_timeout {0|20|240} at O; wait 300; cut N", ""},
		{"part N O", "heal"},
		{"cut N; wait 8000; {leave|shutdown|killed} N", "up N; heal"},
		{"agent {lies|fails} power N; {stall|mute|hang} N MS; wait 1000; cut N", "heal; agent works N"},
		{"{mute N MS|fails stop VM N cleanly|hold VM MS}; agent fails power N; cut N; wait 8000; leave N", ""},
		{"witness stalls N {5000|10000}; cut N; agent fails power N; wait 6000; hang N 20000; wait 8000; snapshot VM; wait 25000; down O", ""},
		{"backup N; wait 40000; {cut|hang|stall} O 20000; wait 3000; {shutdown|down} N; wait 20000; restore N; up N; heal", ""},
		{"{crash|poweroff} VM", ""},
		{"snapshot VM", ""},
		{"{leave|shutdown} N", "up N"},
		{"leave N", "up N; wait 5000; leave N"},
		{"{stopall N|shutdown ALL}", "up {N|N O|ALL}"},
		{"{down|shutdown|cut} N; wait 20000; snapshot VM", "{down|shutdown} O; wait 3000; up N; heal"},
		{"{cut|ring} N; wait 4000; agent fails power N; hang N MS; wait 15000; snapshot VM", "down O"},
		{"down N; wipe N", "up N"},
		{"{migrate|migrate|relocate} VM on N at O", ""},
		{"{restart|reset|force-off} VM at N", "enable VM at O"},
		{"{disable|disable|stop} VM at N", "enable VM at O"},
		{"update at N {|VM|vm:a vm:b}", "update at O vm:a vm:b vm:c"},
		{"{fence_node|acknowledge} N at O", "up N"},
		{"reboot {all|N} at O", ""},
		{"move-disk VM {copying|switching|storing} {nothing|nothing|down|cut|killed|abort|crash|peer-killed} {0|50|200}", ""},
		{"moved vm:d N; wait 5000; {leave N|killed N|cut N|agent fails power N; cut N}; wait {20000|20000|400000}; add vm:d at O{||; wait 20000; bounce ALL 3000}", "up N"},
		{"{shutdown|down} N; wait 20000; wait 20000; boot N; moved vm:d N; wait 20000; add vm:d at O", "up N"},
		{"moved vm:d N; {stopall N|killed ALL}; wait 10000; {cut N|cut N; agent fails power N|heal}; wait 20000; add vm:d at O; up {O|ALL}", "up ALL"},
		{"agent {lies|wrong} power N; cut N", "wait 300000; heal; agent works N"},
		{"outage_timeout 0 at O; wait 5000; agent lies power ALL; cut N; wait 120000; agent works ALL", ""},
		{"backup N; down N; wipe N; up N; wait 30000; wait 30000; down N; restore N", "up N"},
		{"backup O; shutdown N; wait 30000; maintenance-on at O; wait 20000; down O; restore O; up N O", "maintenance-off at N"},
		{"witness stalls ALL MS; break io ALL", "repair io ALL"},
		{"witness stalls N {1|3000}; agent lies power ALL; cut N", "heal; agent works ALL"},
		{"witness unplugged N; cut N", "heal"},
	}
)

// NewDefaults makes a schedule for the file of ccs --setup. It draws a few kinds of faults and requests, so that
// these meet each other often. A fault may last until the end.
func NewDefaults(seed uint64) *Schedule {
	r := rand.New(rand.NewPCG(seed, 26<<32))
	return fromPool(r, seed, defaultSettings(2+r.IntN(2), pick(r, 1, 1, 2, 3), pick(r, "/witness", "/witness", "/witness", "/witness", "/witness", "")),
		0, 0, 0, 20_000, 20_000, 60_000, 130_000, 230_000, 450_000)
}

// NewWithoutBMCs is NewDefaults for the file of ccs --setup --no-bmc. Its faults last longer, because fencing takes minutes.
func NewWithoutBMCs(seed uint64) *Schedule {
	r := rand.New(rand.NewPCG(seed, 99<<32))
	return fromPool(r, seed, watchdogSettings(2+r.IntN(2), pick(r, 1, 1, 2, 3)), 20_000, 180_000, 210_000, 260_000, 450_000, 450_000)
}

// fromPool heals the remaining faults one of `healDelays` after the last one has begun.
func fromPool(r *rand.Rand, seed uint64, set settings, healDelays ...int64) *Schedule {
	p := &Schedule{Seed: seed, settings: set}
	draw := func(from []kind, n int) []kind {
		from = slices.DeleteFunc(slices.Clone(from), func(k kind) bool { return strings.HasPrefix(k.begin, "witness") && !p.settings.hasWitness() })
		r.Shuffle(len(from), func(i, j int) { from[i], from[j] = from[j], from[i] })
		return from[:n]
	}
	g, at := generator{r, p.settings, pick(r, p.settings.nodes...)}, between(r, 8000, 15_000)
	p.add(0, "brief")
	p.addProofs()
	if r.IntN(4) > 0 {
		p.add(at, "migrate vm:a on "+nodeName(g.guest))
		at += 10_000
	}
	if r.IntN(16) == 0 {
		p.addOutages(r, g)
		return p
	}
	drawn := draw(incidents, 2+r.IntN(3))
	for _, k := range slices.Concat(draw(requestedStates, r.IntN(3)), draw(faultyStates, r.IntN(4))) {
		p.addKind(g, k, at+between(r, 0, pick[int64](r, 3000, 3000, 30_000)), pick[int64](r, 60_000, 150_000))
	}
	if r.IntN(2) == 0 {
		p.addKind(g, pick(r, plannedWork...), at+5000, 30_000)
		at += pick[int64](r, 5000, 40_000)
	}
	for range 2 + r.IntN(6) {
		if at += between(r, 0, pick[int64](r, 200, 3000, 12_000, 12_000, 40_000)); r.IntN(12) == 0 {
			p.addLines(late(g.next(), at)) // the compound faults of happening.go
		} else {
			p.addKind(g, pick(r, drawn...), at, pick[int64](r, 3000, 15_000, 30_000, 60_000, 150_000))
		}
	}
	p.add(at+pick(r, healDelays...), "heal")
	return p
}

var choice = regexp.MustCompile(`\{.*?\}`)

// addKind prefers one node and one VM for the whole schedule, so that its faults and requests meet.
func (p *Schedule) addKind(g generator, k kind, at, longest int64) {
	r, id := g.r, pick(g.r, g.guest, pick(g.r, g.set.nodes...))
	var all []string
	for _, id := range g.set.nodes {
		all = append(all, nodeName(id))
	}
	lasts := between(r, 100, longest)
	words := strings.NewReplacer("N", nodeName(id), "O", nodeName(pick(r, g.set.nodes.Without(id)...)), "ALL", strings.Join(all, " "),
		"VM", pick(r, "vm:a", g.service()), "MS", fmt.Sprint(lasts))
	add := func(at int64, commands string) {
		commands = choice.ReplaceAllStringFunc(commands, func(c string) string { return pick(r, strings.Split(strings.Trim(c, "{}"), "|")...) })
		for line := range strings.SplitSeq(words.Replace(commands), "; ") {
			if pause, err := strconv.ParseInt(strings.TrimPrefix(line, "wait "), 10, 64); err == nil {
				at += between(r, 0, pause)
			} else {
				p.add(at, line)
			}
		}
	}
	if add(at, k.begin); k.repair != "" && r.IntN(4) > 0 {
		add(at+lasts, k.repair)
	}
}
