// Package doctor finds current and latent problems of a node: in its network, its storage, the requirements
// of its VMs, and its connections to the other nodes.
//
// A check is a function that inspects the node through [Host] and produces findings. Related checks share a
// file. Checks change no settings, run concurrently and have a timeout. A check that hangs or fails is itself
// reported as a finding. Checks also record facts, such as software versions, which [Compare] uses to find
// differences between nodes.
//
// Package daemon queries the other nodes, and package app prints the findings.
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
	"fangnetz/internal/host/watchdog"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

const (
	// checkTime is the timeout of one check. It only needs to catch hangs, and is long so that a busy host is
	// not reported as faulty.
	checkTime = time.Minute
	// maxFindings and maxText limit the size of a node's report, because it is sent through corosync.
	maxFindings = 200
	maxText     = 600 // bytes
)

// Host holds the paths and functions through which the checks inspect a node.
type Host struct {
	Root string // prefix of all paths that are read; "/" except in tests
	Conf *conf.Config
	Node *conf.Node // the local node
	File string     // path of cluster.conf; Root is prepended to it, as to all paths
	// Release is the version of cmand.
	Release string
	// RunDir and StateDir are cmand's directories. KeyFile holds the corosync authentication key.
	RunDir, StateDir, KeyFile string
	Home                      string // root's home directory, which holds its SSH keys
	// SamplePeers limits the network checks to a few other nodes; see Host.peers. It is set if all nodes are
	// examined at once.
	SamplePeers bool

	// Run runs a command and returns its output. It returns exec.ErrNotFound if the command is not installed.
	Run func(ctx context.Context, argv ...string) (string, error)
	// Lookup and Reverse resolve names and addresses as cmand does.
	Lookup  func(ctx context.Context, name string) ([]netip.Addr, error)
	Reverse func(ctx context.Context, addr string) ([]string, error)
	// Status returns the cluster status from the local cmand. The field may be nil.
	Status func(ctx context.Context) (cluster.Status, error)
	// Membership returns what corosync knows at this moment, through the local cmand. The field may be nil.
	Membership func(ctx context.Context) (cluster.VoteTable, error)
	// Watchdog asks the watchdog process for its device. The field may be nil.
	Watchdog func(ctx context.Context) (watchdog.Armed, error)
	// Login logs in to another node as a migration does.
	Login func(ctx context.Context, node string) error
	// LinkLogin logs in to a node at one of its names, without trying the other.
	LinkLogin func(ctx context.Context, node, name string) error
	// DirectPath tests the direct path for a VM's memory to another node, and Certificates this node's files for TLS.
	DirectPath   func(ctx context.Context, vm *conf.VM, node string) error
	Certificates func(vm *conf.VM) error
	// Definition returns the libvirt XML from which a VM would be started. An empty result means that
	// libvirt's own definition is used.
	Definition func(svc conf.Service) (string, error)
	// ActiveText is the last cluster.conf that was active on this node, if any.
	ActiveText []byte
	// XMLFile returns the file from which this node creates a VM, if any. The field may be nil.
	XMLFile func(svc conf.Service) (path, text string)
	// DiskDifferences describes the disks that a VM used when it last ran but that its definition lacks. The
	// field may be nil.
	DiskDifferences func(svc conf.Service) []string
	// Readiness checks whether VMs can start on this node.
	Readiness func(ctx context.Context, req readiness.Request) readiness.Report
	// LockManager returns the name of libvirt's disk lock manager. `etc` is the path of the /etc directory to read.
	LockManager func(etc string) (string, error)
	// Metadata asks a fence agent for its metadata.
	Metadata func(agent string) (*fence.Metadata, error)
	// Space measures the file system that contains path.
	Space func(path string) (Space, error)
}

// check is one named diagnostic, such as "firewall" or "multipath".
type check struct {
	name string
	run  func(ctx context.Context, h *host, out *notes) error // an error means that the check could not complete
}

// checks returns all checks, in the order in which their findings are shown.
func checks() []check {
	return []check{
		{"quorum", localAlarms}, {"releases", releases}, {OldCode, oldCode}, {"cluster.conf", configuration}, {"modes", modes}, {"ring key", ringKey},
		{"names", names}, {"names", serverNames}, {"links", redundancy}, {"mtu", packets}, {"firewall", firewall}, {"ssh", logins}, {"direct path", directPath},
		{"fence agents", agents}, {"fence methods", fenceMethods}, {"power button", powerButton}, {"watchdog", watchdogDevice}, {"services", services}, {"resources", resources}, {"disk space", space},
		{"libvirt", libvirt}, {"locks", locks}, {"autostart", autostart}, {"processors", processors}, {"disks", disks}, {"denials", denials},
		{"iscsi", iscsi}, {"multipath", multipath}, {"lvm", volumeGroups}, {"dlm", lockManager}, {"gfs2", gfs2}, {"ceph", ceph}, {"drbd", replicas}, {"uplinks", uplinks},
		{"outages", outages}, {"witness", missingWitness}, {"witness", witnessStorage}, {"witness", shortLease}, {"witness", mirrorQuorum},
		{mailCheck, mail},
		// The readiness check is last, because its findings alone can reach maxFindings.
		{"start guard", startGuard}, {"guest access", guestAccess},
		{"readiness", vmReadiness},
	}
}

// host is a Host with cached results of the queries that several checks share.
type host struct {
	Host
	survey storage.Survey
	vms    func() []vm
	links  func() (interfaces, error)
}

// Examine runs all checks concurrently. It takes at most checkTime, plus a grace period of checkTime/20.
func Examine(ctx context.Context, h Host) cluster.Examination {
	return examine(ctx, h, checks(), checkTime)
}

func examine(ctx context.Context, given Host, all []check, limit time.Duration) cluster.Examination {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("timed out after %v", limit))
	defer cancel()
	h := &host{Host: given, survey: storage.Survey{Root: strings.TrimSuffix(given.Root, "/"), Limit: 5 * time.Second}}
	h.vms = sync.OnceValue(func() []vm { return readVMs(ctx, given) })
	h.links = sync.OnceValues(func() (interfaces, error) { return readInterfaces(ctx, given) })
	e := cluster.Examination{Node: given.Node.Name, Findings: []cluster.Finding{}, Facts: map[string]map[string]string{}}
	notes := make([]*notes, len(all))
	var ends []chan error
	for i, c := range all {
		notes[i] = newNotes(c.name, given)
		ended := make(chan error, 1)
		ends = append(ends, ended)
		go func() { ended <- c.run(ctx, h, notes[i]) }()
	}
	// A check may hang in the kernel, so it is abandoned after a grace period for those that honor ctx.
	abandoned := make(chan struct{})
	defer context.AfterFunc(ctx, func() { time.AfterFunc(limit/20, func() { close(abandoned) }) })()
	for i := range all {
		var err error
		select {
		case err = <-ends[i]:
		case <-abandoned:
			select {
			case err = <-ends[i]:
			default:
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

// shorten limits the list to maxFindings. It keeps the most severe findings, and adds one that counts the
// others.
func shorten(all []cluster.Finding) []cluster.Finding {
	if len(all) <= maxFindings {
		return all
	}
	slices.SortStableFunc(all, worstFirst)
	kept, rest := all[:maxFindings-1], all[maxFindings-1:]
	return append(kept, cluster.Finding{Severity: rest[0].Severity, Node: rest[0].Node, Check: rest[0].Check,
		Text: fmt.Sprintf("%d more findings are not shown; fix the others and run cmand doctor again", len(rest))})
}

// notes collects the findings and facts of one check. A check that has timed out may still add to them after
// they have been read.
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

// fault, warn and advise record an error, a warning and advice. command is the command that fixes the
// problem, and may be empty.
func (n *notes) fault(command, format string, args ...any) {
	n.report(cluster.FoundError, command, fmt.Sprintf(format, args...))
}
func (n *notes) warn(command, format string, args ...any) {
	n.report(cluster.FoundWarning, command, fmt.Sprintf(format, args...))
}
func (n *notes) advise(command, format string, args ...any) {
	n.report(cluster.FoundAdvice, command, fmt.Sprintf(format, args...))
}

// peerFault is fault for an error that concerns another node.
func (n *notes) peerFault(peer, command, format string, args ...any) {
	n.addFinding(cluster.Finding{Severity: cluster.FoundError, Check: n.check, Peer: peer, Text: fmt.Sprintf(format, args...), Command: command})
}

func (n *notes) report(severity, command, text string) { n.add(n.check, severity, command, text) }

func (n *notes) add(check, severity, command, text string) {
	n.addFinding(cluster.Finding{Severity: severity, Check: check, Text: text, Command: command})
}

func (n *notes) addFinding(f cluster.Finding) {
	text := strings.Join(strings.Fields(n.host.Conf.Secrets.Redact(f.Text)), " ")
	if len(text) > maxText {
		text = strings.ToValidUTF8(text[:maxText], "") + "..."
	}
	f.Node, f.Text, f.Command = n.host.Node.Name, text, n.host.Conf.Secrets.Redact(f.Command)
	n.mu.Lock()
	defer n.mu.Unlock()
	if !slices.Contains(n.found, f) {
		n.found = append(n.found, f)
	}
}

// fact records a value that Compare checks against the same item on the other nodes.
func (n *notes) fact(subject, about, value string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.facts[subject] == nil {
		n.facts[subject] = map[string]string{}
	}
	n.facts[subject][about] = value
}

// into adds the findings and facts recorded so far to e.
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
