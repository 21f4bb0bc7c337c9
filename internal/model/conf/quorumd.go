package conf

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/beevik/etree"
)

// MaxDiskNodeID is the highest node ID that has a block on a quorum disk.
const MaxDiskNodeID = 16

const (
	maxHeuristics = 10
	maxCycles     = 3600 // upper limit for counts of heartbeat cycles, and for intervals in seconds
	maxScore      = 1000

	pathFailover = 30 * time.Second // how long multipath commonly takes to fail over from a dead path
	stallMargin  = 3 * time.Second
)

// QuorumDisk is <quorumd>, with the automatic timings filled in.
type QuorumDisk struct {
	Device     string
	Label      string // overrides Device
	CmanLabel  string // displayed instead of the device's path
	StatusFile string
	Votes      int
	Optional   bool // cluster.conf also sets two_node, which applies on a node until the disk first works there

	Interval    time.Duration // time between heartbeats; the length of one cycle
	Timeout     time.Duration // interval × tko: a node without a heartbeat for longer is down
	TKOUp       int           // number of heartbeats after which a node counts as up
	UpgradeWait int           // cycles with a heuristic score of at least MinScore before a node may become master
	MasterWait  int           // cycles without a master before a node takes that role
	VoteTimeout time.Duration // how long corosync counts the disk's votes after qdiskd's last poll
	Lease       time.Duration // how long a node keeps the disk's votes after its last heartbeat; at least VoteTimeout
	SyncTimeout time.Duration // how long a new membership waits for the vote: the token timeout

	// Witness is <quorumd witness>, a Fangnetz extension. The leases are 0 without it.
	Witness   bool
	LoneLease time.Duration // replaces Lease while a node of a pair holds the votes alone
	RingLease time.Duration // see timing.RingLease
	// Independent declares that the storage of the witness does not depend on the switches of the cluster network.
	Independent bool `json:",omitempty"`

	Heuristics       []Heuristic
	HeuristicTimeout time.Duration
	MinScore         int

	MasterWins     bool // the master's partition also wins against a larger one
	Reboot         bool // reboot when the score becomes insufficient
	AllowKill      bool // the master removes a member whose heartbeat has stopped
	IOTimeout      bool // reboot after Timeout without successful I/O
	Paranoid       bool // reboot if a cycle takes longer than Timeout
	StopCman       bool // do not join if the disk is unusable
	MaxErrorCycles int  // failed cycles after which the vote is withdrawn; if 0, VoteTimeout decides
	Scheduler      string
	Priority       int
}

// Heuristic is one <heuristic>.
type Heuristic struct {
	Program  string // shell command
	Score    int
	Interval time.Duration
	TKO      int // consecutive failures after which the heuristic counts as down
}

// Name returns the disk's display name: its cman_label, label or device, whichever is set first.
func (q *QuorumDisk) Name() string { return cmp.Or(q.CmanLabel, q.Label, q.Device) }

// MaxScore returns the score of a node on which all heuristics succeed, or 1 if there are no heuristics.
func (q *QuorumDisk) MaxScore() int {
	sum := 0
	for _, h := range q.Heuristics {
		sum += h.Score
	}
	return max(sum, 1)
}

// quorumDisk reads <quorumd>. If the settings cannot work, it reports a fault and leaves c.QuorumDisk nil, so
// that nodes can start without the disk.
func (r *reader) quorumDisk(root *etree.Element, c *Config) {
	e := r.one(root, "quorumd")
	if e == nil {
		return
	}
	q := &QuorumDisk{Reboot: true, Scheduler: "rr"}
	r.text(e, "device", &q.Device)
	r.text(e, "label", &q.Label)
	beyond := slices.IndexFunc(c.Nodes, func(n Node) bool { return n.ID > MaxDiskNodeID })
	switch {
	case len(e.Attr) == 0 && len(e.ChildElements()) == 0: // ccs --setquorumd leaves an empty element after removing a disk
		r.warn(e, "", "empty quorumd is ignored")
		return
	case q.Device == "" && q.Label == "":
		r.fault(Unpushable, e, "", "quorumd has neither label nor device and contributes no votes: set label to the one that mkqdisk -L shows")
		return
	case beyond >= 0:
		n := c.Nodes[beyond]
		r.fault(Unpushable, e, "", "quorumd contributes no votes, because clusternode %q has nodeid %d: expected 1 to %d", n.Name, n.ID, MaxDiskNodeID)
		return
	case len(c.Nodes) < 2 || c.allVotes() < 2:
		r.warn(e, "", "quorumd is ignored: it needs at least two nodes and two node votes")
		return
	}
	r.text(e, "cman_label", &q.CmanLabel)
	r.text(e, "status_file", &q.StatusFile)
	r.diskPolicies(e, q)
	r.diskTimings(e, q, c.Totem.Token)
	r.heuristics(e, q)
	r.diskVotes(e, q, c)
	r.witness(e, q, c)
	c.QuorumDisk = q
}

// bounded returns the attribute's value if it is in the range [least, most], and otherwise fallback.
func (r *reader) bounded(e *etree.Element, key string, least, most, fallback int) int {
	if n, ok := r.within(e, key, least, most); ok {
		return n
	}
	return fallback
}

func (r *reader) diskPolicies(e *etree.Element, q *QuorumDisk) {
	r.flag(e, "master_wins", &q.MasterWins)
	r.flag(e, "reboot", &q.Reboot)
	r.flag(e, "allow_kill", &q.AllowKill)
	r.flag(e, "io_timeout", &q.IOTimeout)
	r.flag(e, "paranoid", &q.Paranoid)
	r.flag(e, "stop_cman", &q.StopCman)
	q.MaxErrorCycles = r.bounded(e, "max_error_cycles", 0, maxCycles, 0)
	r.text(e, "scheduler", &q.Scheduler)
	if !slices.Contains([]string{"rr", "fifo", "other"}, q.Scheduler) {
		r.ignore(e, "scheduler", "scheduler %q is ignored: expected rr, fifo or other", q.Scheduler)
		q.Scheduler = "rr"
	}
	if q.Scheduler == "other" {
		q.Priority = r.bounded(e, "priority", -20, 20, 1)
	} else {
		q.Priority = r.bounded(e, "priority", 1, 99, 1)
	}
}

// diskTimings computes the disk's timings as RHEL 6 did. RHEL 6 refused token timeouts below 10 s. Fangnetz
// accepts them and shortens the default heartbeat interval in proportion.
func (r *reader) diskTimings(e *etree.Element, q *QuorumDisk, token time.Duration) {
	interval := min(time.Second, token/10)
	if n, ok := r.within(e, "interval", 1, maxCycles); ok {
		interval = time.Duration(n) * time.Second
	}
	tko := r.bounded(e, "tko", 1, maxCycles, max(int(token/interval-1)/2, 4))
	if tko < 3 {
		r.replace(e, "tko", "3", "tko %d declares a node down after one slow write", tko)
		tko = 3
	}
	q.Interval, q.Timeout = min(interval, token/4), interval*time.Duration(tko)
	q.HeuristicTimeout = max(q.Timeout-interval, 3*time.Second)
	q.TKOUp = r.bounded(e, "tko_up", 1, maxCycles, max(tko/3, 2))
	q.UpgradeWait = r.bounded(e, "upgrade_wait", 1, maxCycles, 2)
	q.MasterWait = max(r.bounded(e, "master_wait", 1, maxCycles, tko/2), q.TKOUp+1)
	var poll time.Duration
	r.ticks(e.Parent().SelectElement("cman"), "quorum_dev_poll", time.Millisecond, int(token.Milliseconds()), &poll)
	q.VoteTimeout, q.SyncTimeout = cmp.Or(poll, max(token, q.Timeout)), token
	// The last quarter of a token timeout is reserved for the verdict, and a heartbeat precedes and follows the stall.
	q.Lease = cmp.Or(poll, max(q.VoteTimeout, pathFailover+stallMargin+token/4+2*q.Interval))
	switch {
	case q.Interval < interval:
		r.replace(e, "interval", q.Interval.String(), "interval %v is too long for the token timeout of %v", interval, token)
	case q.Timeout >= token:
		r.warn(e, "tko", "interval times tko is %v, but the token timeout of %v decides when a node has failed; remove tko or raise <totem token>", q.Timeout, token)
	}
}

func (r *reader) heuristics(parent *etree.Element, q *QuorumDisk) {
	available := int(q.HeuristicTimeout / time.Second)
	// As in RHEL 6, the default interval is 1 to 5 s. It grows by one second whenever the heuristic's timeout
	// exceeds one of these thresholds.
	step, _ := slices.BinarySearch([]int{4, 22, 39, 50}, available)
	for _, e := range all(parent, "heuristic") {
		interval := r.bounded(e, "interval", 1, maxCycles, step+1)
		h := Heuristic{Score: r.bounded(e, "score", 1, maxScore, 1), Interval: time.Duration(interval) * time.Second,
			TKO: r.bounded(e, "tko", 1, maxCycles, max(available/interval, 1))}
		r.text(e, "program", &h.Program)
		switch {
		case h.Program == "":
			r.ignore(e, "program", "heuristic without a program is ignored")
			continue
		case len(q.Heuristics) == maxHeuristics:
			r.warn(e, "", "more than %d heuristics: this one is ignored", maxHeuristics)
			continue
		case h.Interval >= q.SyncTimeout:
			r.warn(e, "interval", "heuristic interval %v is not below the token timeout of %v: a split can be decided on an outdated result; lower the interval", h.Interval, q.SyncTimeout)
		}
		q.Heuristics = append(q.Heuristics, h)
	}
	q.MinScore = cmp.Or(r.bounded(parent, "min_score", 0, maxHeuristics*maxScore, 0), q.MaxScore()/2+1)
	if q.MinScore > 1 && len(q.Heuristics) == 0 {
		r.ignore(parent, "min_score", "min_score %d is ignored, because there are no heuristics", q.MinScore)
		q.MinScore = 1
	}
	if q.MinScore > q.MaxScore() {
		r.warn(parent, "min_score", "min_score %d is above the highest possible score, %d: the quorum disk never votes; lower it", q.MinScore, q.MaxScore())
	}
	if q.MasterWins && len(q.Heuristics) > 0 {
		r.ignore(parent, "master_wins", "master_wins is ignored, because there are heuristics")
		q.MasterWins = false
	}
}

// diskVotes reads the disk's votes. It also overrides <cman> settings that would make both sides of a
// split quorate.
func (r *reader) diskVotes(e *etree.Element, q *QuorumDisk, c *Config) {
	q.Votes = r.bounded(e, "votes", 0, MaxDiskNodeID*maxVotes, len(c.Nodes)-1)
	if _, given := attr(e, "votes"); !given && slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.Votes != 1 }) {
		r.warn(e, "", "quorumd needs the votes attribute, because not all nodes have one vote; using %d", q.Votes)
	}
	cman, nodes := e.Parent().SelectElement("cman"), c.allVotes()
	total := nodes + q.Votes
	switch {
	case c.TwoNode:
		effect := "two_node is ignored, because this fencing needs the quorum disk to decide between the nodes"
		if q.Optional = c.fencingDecidesSplit(); q.Optional {
			effect = "two_node applies only until the quorum disk first works"
		}
		r.warn(cman, "two_node", "%s; remove two_node and expected_votes, or remove quorumd if the disk does not exist", effect)
		c.TwoNode, c.ExpectedVotes, q.Votes = false, 0, max(q.Votes, 1)
	case c.ExpectedVotes > 0 && c.ExpectedVotes < total:
		r.ignore(cman, "expected_votes", "expected_votes %d is ignored: the nodes and the quorum disk have %d votes; remove the attribute", c.ExpectedVotes, total)
		c.ExpectedVotes = 0
	case c.ExpectedVotes > total:
		r.warn(cman, "expected_votes", "expected_votes %d is more than the %d votes of the nodes and the quorum disk: quorum needs %d votes; remove the attribute", c.ExpectedVotes, total, c.ExpectedVotes/2+1)
	}
	if q.Votes >= nodes {
		r.warn(e, "votes", "quorumd has %d votes and all nodes together have %d: losing the disk stops the cluster; set votes to %d", q.Votes, nodes, nodes-1)
	}
}

// fencingDecidesSplit reports whether fencing alone can resolve a two-node split in which both nodes keep
// quorum. It cannot with fence_watchdog, because a quorate node does not reset itself. Nor can it with
// fence_scsi, fence_mpath or any <unfence> section, because a fenced node could unfence itself.
func (c *Config) fencingDecidesSplit() bool {
	needsQuorum := func(d FenceDevice) bool {
		return AgentKind(d.Agent) == FenceWatchdog || UsesReservations(d.Agent)
	}
	return !slices.ContainsFunc(c.FenceDevices, needsQuorum) && !slices.ContainsFunc(c.Nodes, func(n Node) bool { return len(n.Unfence) > 0 })
}

// diskSummary describes <quorumd> for Diff. Heuristics are compared but not shown, because their programs
// may hold secrets.
func diskSummary(e *etree.Element) []summary {
	if e == nil {
		return nil
	}
	s := summary{subject: "quorumd"}
	for _, a := range e.Attr {
		s.properties = append(s.properties, property{key: a.FullKey(), value: a.Value})
	}
	for i, h := range all(e, "heuristic") {
		s.properties = append(s.properties, property{key: "heuristic " + strconv.Itoa(i+1), hidden: canonical(h)})
	}
	return []summary{s}
}
