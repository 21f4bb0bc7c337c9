package sim

import (
	"slices"
	"strconv"

	"fangnetz/internal/admin/scenario"
	"fangnetz/internal/admin/simhost"
	"fangnetz/internal/core/local"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// The enumeration searches a tree of schedules. Each schedule extends its parent by one move. A run
// is deterministic, so the parent's run shows the exact state that the next move meets. Only moves
// that do nothing in that state are left out. No two nodes count as symmetric, because node IDs
// decide placement, fencing and the arbiter's vote.

// Times of an enumerated schedule, in milliseconds.
const (
	firstMove = 15_000 // the cluster has formed, and runs its VM
	shortGap  = 1000   // the cluster is still reacting to the previous move
	longGap   = 30_000 // fencing and recovery have ended, and a node without quorum has stopped its VM
	// snapshotLead is how long before each move the VM's record changes. Most changes are acknowledged by then.
	snapshotLead = 200
	crashWindow  = 8000 // after a move, in which crashes are tried
)

// bound limits one tree.
type bound struct {
	name  string // of its subtests
	nodes int
	moves int     // in the longest sequence
	gaps  []int64 // between two moves, in ascending order
	// crashes is the number of moves in the longest sequence that is also run with each crash.
	crashes int
	quorums []string // as settings.quorumKind names them; nil: all
}

// roots returns a schedule without moves for each kind of quorum.
func (b bound) roots(seed uint64) (roots []sequence) {
	kinds := []settings{{}, {device: quorumDevices[0]}, {device: quorumDevices[1]}}
	if b.nodes == 2 {
		kinds = append(kinds, settings{twoNode: true}, settings{twoNode: true, waits: true}, settings{device: witnessDevices[0]})
	}
	for _, set := range kinds {
		set.version, set.quick, set.fencing, set.limits = 1, true, []string{"power"}, ` inquorate_timeout="20"`
		if set.hasWitness() {
			set.fencing = []string{"power", "watchdog"}
		}
		set.services = []service{{name: "a", autostart: true}}
		for i := range b.nodes {
			set.nodes = set.nodes.With(cluster.NodeID(i + 1))
		}
		if b.quorums == nil || slices.Contains(b.quorums, set.quorumKind()) {
			roots = append(roots, sequence{bound: b, seed: seed, set: set})
		}
	}
	return roots
}

// sequence is one schedule of a tree.
type sequence struct {
	bound    bound
	seed     uint64
	set      settings
	commands []Command // up to the last move
	moves    int
	crashed  bool // it ends with a crash, and has no successors
}

func command(at int64, verb string, args ...string) Command {
	return Command{at, scenario.Command{Verb: verb, Args: args}}
}

// lastAt returns the time of the last command.
func (q sequence) lastAt() int64 {
	if len(q.commands) == 0 {
		return 0
	}
	return q.commands[len(q.commands)-1].At
}

// nextTimes returns the times at which the next move can be made.
func (q sequence) nextTimes() (times []int64) {
	if q.moves == 0 {
		return []int64{firstMove}
	}
	for _, gap := range q.bound.gaps {
		times = append(times, q.lastAt()+gap)
	}
	return times
}

// schedule returns the sequence with a snapshot before each possible next move. The faults last
// until a long gap has passed.
func (q sequence) schedule() *Schedule {
	p := &Schedule{Seed: q.seed, settings: q.set, Commands: slices.Clone(q.commands)}
	for _, at := range q.nextTimes() {
		p.Commands = append(p.Commands, command(at-snapshotLead, "snapshot", "vm:a"))
	}
	p.Commands = append(p.Commands, command(q.lastAt()+longGap, "brief"))
	return p
}

// followedBy returns the sequence that is the same as q until the first of the commands.
func (q sequence) followedBy(commands ...Command) sequence {
	before := slices.DeleteFunc(q.schedule().Commands, func(c Command) bool { return c.At >= commands[0].At && c.At > q.lastAt() })
	q.commands = append(before, commands...)
	return q
}

// play runs the sequence, and returns its successors within the bound.
func (q sequence) play() (s *Sim, successors []sequence, err error) {
	p := q.schedule()
	p.observe = func(s *Sim) {
		if q.crashed {
			return
		}
		if q.moves > 0 && q.moves <= q.bound.crashes {
			s.beforeEffect = q.crashFinder(s, &successors)
		}
		if q.moves == q.bound.moves {
			return
		}
		for _, at := range q.nextTimes() {
			s.after(at, func() {
				for _, move := range s.possibleMoves() {
					next := q.followedBy(move)
					next.moves++
					successors = append(successors, next)
				}
			})
		}
	}
	s, err = p.play(nil)
	return s, successors, err
}

// possibleMoves returns the moves that would change something now.
func (s *Sim) possibleMoves() (moves []Command) {
	add := func(possible bool, verb string, args ...string) {
		if possible {
			moves = append(moves, command(s.now, verb, args...))
		}
	}
	inside := 0 // hosts that are not cut off
	for _, h := range s.hosts {
		inside += 1 - h.group
	}
	for _, h := range s.hosts {
		node := nodeName(h.ID)
		add(h.powered, "down", node)
		add(h.proc != nil, "shutdown", node)
		add(h.proc != nil, "killed", node)
		add(h.proc == nil, "up", node)
		add(h.How("store", "") == simhost.Works, "fails", "store", node, "cleanly")
		sameAsOther := len(s.hosts) == 2 && h.ID == 2 // two nodes have only one link
		if s.set.hasWitness() {
			add(h.how("power") == simhost.Works, "agent", "fails", "power", node)
			add(h.witness.stalledUntil <= s.now, "witness", "stalls", node, strconv.Itoa(2*longGap))
			add(h.witness.file == s.witness, "witness", "copied", node)
		}
		add(h.group == 0 && inside > 1 && !sameAsOther, "cut", node)
	}
	add(inside < len(s.hosts), "heal")
	return moves
}

// crashFinder returns a hook that adds two successors for each effect that follows the last move:
// before that effect, the node loses power, or its cmand is killed and restarted. A crash directly
// after an effect that only informs is left out, because it equals the crash before that effect.
func (q sequence) crashFinder(s *Sim, successors *[]sequence) func(*process, local.Effect) {
	type position struct {
		at       int64
		effects  int // in that millisecond
		informed bool
	}
	positions := map[*process]position{}
	return func(p *process, e local.Effect) {
		if s.now < q.lastAt() || s.now >= q.lastAt()+crashWindow {
			return
		}
		last := positions[p]
		if last.at != s.now {
			last = position{}
		}
		positions[p] = position{s.now, last.effects + 1, onlyInforms(e)}
		if last.informed {
			return
		}
		node, n := nodeName(p.h.ID), strconv.Itoa(last.effects+1)
		for _, crash := range [][]Command{
			{command(s.now, "down", node, "after", n)},
			{command(s.now, "killed", node, "after", n), command(s.now+shortGap, "up", node)},
		} {
			next := q.followedBy(crash...)
			next.crashed = true
			*successors = append(*successors, next)
		}
	}
}

// onlyInforms reports whether an effect changes nothing that a cmand can observe.
func onlyInforms(e local.Effect) bool {
	switch e.(type) {
	case local.Applied, local.Log, rgmanager.Note, rgmanager.History:
		return true
	}
	return false
}
