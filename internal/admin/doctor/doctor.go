// Package doctor looks for what is wrong with a node, or will be when it is
// needed: its network, its storage, what its machines ask for, its way to the
// other nodes.
//
// A check is a function from a narrow view of the host to findings; each stands
// in the file of its subject. Checks change no settings, run beside one another, and
// have a time limit: one that hangs, or cannot look, is a finding of its own.
// What only several nodes together can show is found by [Compare], from facts
// that each of them notes.
//
// Not here: asking the nodes (package daemon), and printing.
package doctor

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"fangnetz/internal/host/fence"
	"fangnetz/internal/host/readiness"
	"fangnetz/internal/host/storage"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

const (
	// checkTime is what one check may take. It matters where something hangs alone,
	// and a host that is busy is not to be called sick.
	checkTime = time.Minute
	// maxFindings and maxText bound what a node says: it travels through the ring.
	maxFindings = 200
	maxText     = 600 // bytes
)

// Host is what checks may see of a node.
type Host struct {
	Root string // of all files that are read; "/" but in tests
	Conf *conf.Config
	Node *conf.Node // this one
	File string     // cluster.conf, below Root like all paths
	// Release is cmand's own.
	Release string
	// Folders of cmand's own, and the file of the ring's key.
	RunDir, StateDir, KeyFile string
	Home                      string // root's, with its SSH keys
	// SamplePeers is set if the other nodes are examined too; see peers.
	SamplePeers bool

	// Run returns what a command printed. The error is exec.ErrNotFound where it
	// is not installed.
	Run func(ctx context.Context, argv ...string) (string, error)
	// Lookup and Reverse ask for addresses and names as cmand does.
	Lookup  func(ctx context.Context, name string) ([]netip.Addr, error)
	Reverse func(ctx context.Context, addr string) ([]string, error)
	// Status asks the local cmand. It may be nil.
	Status func(ctx context.Context) (cluster.Status, error)
	// Login logs in to another node as a migration does.
	Login func(ctx context.Context, node string) error
	// Definition is libvirt's XML of a machine as it would be started; empty:
	// libvirt is to know.
	Definition func(svc conf.Service) (string, error)
	// ActiveText is the last cluster.conf that was active on this node, if any.
	ActiveText []byte
	// XMLFile returns the file from which this node creates a VM, if any. It may be nil.
	XMLFile func(svc conf.Service) (path, text string)
	// DiskDifferences describes the disks that a VM last ran on and that its definition lacks. It may be nil.
	DiskDifferences func(svc conf.Service) []string
	// Readiness checks whether VMs can start on this node.
	Readiness func(ctx context.Context, req readiness.Request) readiness.Report
	// LockManager is what libvirt locks disks with, and Guests says where
	// libvirt-guests is enabled; both look below the folder etc.
	LockManager   func(etc string) (string, error)
	LibvirtGuests func(etc string) (on bool, where string)
	// Metadata asks a fence agent for its description.
	Metadata func(agent string) (*fence.Metadata, error)
	// Space measures the file system of a folder.
	Space func(path string) (Space, error)
}

// check is one subject.
type check struct {
	name string
	look func(ctx context.Context, h *host, say *notes) error // an error: it cannot look
}

// checks are all, in the order in which findings are shown.
func checks() []check {
	return []check{
		{"quorum", quorum}, {"releases", releases}, {"cluster.conf", configuration}, {"modes", modes}, {"ring key", ringKey},
		{"names", names}, {"links", redundancy}, {"mtu", packets}, {"firewall", firewall}, {"ssh", logins},
		{"fence agents", agents}, {"fence methods", fenceMethods}, {"power button", powerButton}, {"watchdog", watchdog}, {"services", services}, {"resources", resources}, {"disk space", space},
		{"libvirt", libvirt}, {"locks", locks}, {"autostart", autostart}, {"processors", processors}, {"disks", disks}, {"denials", denials},
		{"iscsi", iscsi}, {"multipath", multipath}, {"lvm", volumeGroups}, {"dlm", lockManager}, {"gfs2", gfs2}, {"ceph", ceph}, {"drbd", replicas}, {"uplinks", uplinks},
		{"readiness", vmReadiness}, // last, because its findings can fill the list
	}
}

// host is a Host with what several checks ask for, asked once.
type host struct {
	Host
	survey storage.Survey
	vms    func() []vm
	links  func() (interfaces, error)
}

// Examine runs all checks. It ends in checkTime and little more.
func Examine(ctx context.Context, h Host) cluster.Examination {
	return examine(ctx, h, checks(), checkTime)
}

func examine(ctx context.Context, given Host, all []check, limit time.Duration) cluster.Examination {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("timed out after %v", limit))
	defer cancel()
	h := &host{Host: given, survey: storage.Survey{Root: strings.TrimSuffix(given.Root, "/"), Limit: 5 * time.Second}}
	h.vms = sync.OnceValue(func() []vm { return readMachines(ctx, given) })
	h.links = sync.OnceValues(func() (interfaces, error) { return readInterfaces(ctx, given) })
	e := cluster.Examination{Node: given.Node.Name, Findings: []cluster.Finding{}, Facts: map[string]map[string]string{}}
	notes := make([]*notes, len(all))
	var ends []chan error
	for i, c := range all {
		notes[i] = newNotes(c.name, given)
		ended := make(chan error, 1)
		ends = append(ends, ended)
		go func() { ended <- c.look(ctx, h, notes[i]) }()
	}
	for i := range all {
		var err error
		select {
		case err = <-ends[i]:
		case <-ctx.Done(): // it may hang in the kernel, and is left behind
			select {
			case err = <-ends[i]:
			case <-time.After(limit / 20): // for those that heed ctx
				err = context.Cause(ctx)
			}
		}
		if err != nil {
			notes[i].warn("", "the %s check did not complete: %v", all[i].name, err)
		}
		notes[i].into(&e)
	}
	e.Findings = shorten(e.Findings)
	return e
}

// shorten keeps the worst findings, and counts the others in a last one.
func shorten(all []cluster.Finding) []cluster.Finding {
	if len(all) <= maxFindings {
		return all
	}
	slices.SortStableFunc(all, worstFirst)
	kept, rest := all[:maxFindings-1], all[maxFindings-1:]
	return append(kept, cluster.Finding{Severity: rest[0].Severity, Node: rest[0].Node, Check: rest[0].Check,
		Text: fmt.Sprintf("%d more findings are not shown; fix the others and run cmand doctor again", len(rest))})
}

// notes are what a check has found. The check may still run after its notes were
// taken.
type notes struct {
	check string
	host  Host
	mu    sync.Mutex
	found []cluster.Finding
	facts map[string]map[string]string
}

func newNotes(check string, h Host) *notes {
	return &notes{check: check, host: h, facts: map[string]map[string]string{}}
}

// fault, warn and advise note a finding: the command that mends it, which may be
// empty, and a sentence.
func (n *notes) fault(command, format string, args ...any) {
	n.say(cluster.FoundError, command, fmt.Sprintf(format, args...))
}
func (n *notes) warn(command, format string, args ...any) {
	n.say(cluster.FoundWarning, command, fmt.Sprintf(format, args...))
}
func (n *notes) advise(command, format string, args ...any) {
	n.say(cluster.FoundAdvice, command, fmt.Sprintf(format, args...))
}

func (n *notes) say(severity, command, text string) { n.add(n.check, severity, command, text) }

func (n *notes) add(check, severity, command, text string) {
	text = strings.Join(strings.Fields(n.host.Conf.Secrets.Redact(text)), " ")
	if len(text) > maxText {
		text = strings.ToValidUTF8(text[:maxText], "") + "..."
	}
	f := cluster.Finding{Severity: severity, Node: n.host.Node.Name, Check: check, Text: text, Command: n.host.Conf.Secrets.Redact(command)}
	n.mu.Lock()
	defer n.mu.Unlock()
	if !slices.Contains(n.found, f) {
		n.found = append(n.found, f)
	}
}

// fact notes something to be compared with what other nodes say of the same.
func (n *notes) fact(subject, about, value string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.facts[subject] == nil {
		n.facts[subject] = map[string]string{}
	}
	n.facts[subject][about] = value
}

// into adds what has been found until now.
func (n *notes) into(e *cluster.Examination) {
	n.mu.Lock()
	defer n.mu.Unlock()
	e.Findings = append(e.Findings, n.found...)
	for subject, facts := range n.facts {
		if e.Facts[subject] == nil {
			e.Facts[subject] = map[string]string{}
		}
		maps.Copy(e.Facts[subject], facts)
	}
}
