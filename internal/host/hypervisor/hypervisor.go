// Package hypervisor lists, starts, checks, stops and live-migrates VMs through libvirt. It replaces the RHCS
// vm resource agent (docs/dev/rhcs/rgmanager.md, "Virtual machines: attributes", "Virtual machines:
// actions"). A migration is tunneled through this process's own SSH connection, so nothing listens on TCP.
//
// The package reports state and makes no placement decisions. If libvirtd is down or hangs, the result is
// an error and never "not running", because a caller that confused the two could start a VM twice.
// Likewise, a definition that exists but cannot be read is an error.
//
// Package rgmanager decides when to start which VM. Package watchdog kills VMs without libvirtd.
package hypervisor

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"sync"

	"fangnetz/internal/host/qemuproc"
	"fangnetz/internal/host/storage"
	"fangnetz/internal/host/watchdog"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/sys/ssh"
)

// Options configures how to reach libvirt and the other nodes. The zero value gives cmand's defaults.
type Options struct {
	Node      string      // this node's name in cluster.conf
	URI       string      // URI for hypervisor_uri="auto"; default conf.DefaultURI
	SocketDir string      // absolute path, the same on all nodes; default DefaultSocketDir
	StateDir  string      // cmand's state directory; default /var/lib/cmand
	RunDir    string      // holds what the next cmand of this boot must know; disk moves need it
	SSH       *ssh.Dialer // connects to other nodes; nil uses the current user's SSH settings
	// Note receives messages about additional steps taken on a VM, and about steps that were skipped or
	// failed. It may be nil. It is called from several goroutines.
	Note func(vm, text string)
	// Starting is called before a VM is started or restored, and its result afterwards. It may be nil.
	Starting func(vm string) (ended func())
	// Processes tells what runs without asking libvirtd. If it is nil, libvirt is believed, and SeenOff finds nothing.
	Processes *watchdog.Processes
	// Damaged receives the events that may have harmed the data of a VM. It must not block, and may be nil.
	Damaged func(cluster.Damage)
}

// Host is the hypervisor of one node. It uses one libvirtd, or several if VMs have different
// hypervisor_uri values. Its methods are safe for concurrent use.
type Host struct {
	uri         string // URI for hypervisor_uri="auto"
	socketDir   string
	stateDir    string
	node        string
	runDir      string
	residents   *residents
	starting    func(vm string) (ended func())                        // may be nil
	runs        func(names []string) (map[string]qemuproc.Run, error) // watchdog.Processes.Runs; may be nil
	starts      *qemuproc.Starts
	damaged     func(cluster.Damage)
	volumes     volumeState
	fileCalls   gate     // allows one file access at a time per key; see onStorage
	guests      sync.Map // []cluster.Guest by *conn, as last listed
	files       stateFiles
	migrating   sync.Map                                                      // names of VMs with an outgoing migration
	switchovers sync.Map                                                      // by VM name: the *switchover of an outgoing migration, until it is settled
	dial        func(ctx context.Context, to ssh.Destination) (remote, error) // opens an SSH connection to a node
	dialer      *ssh.Dialer
	logins      logins
	limits      limits
	note        func(vm, text string)
	startNotes  sync.Map // by VM name: the set of messages noted since its last successful start
	diskErrors  sync.Map // by VM name: the cluster.Health of a VM that an I/O error has paused
	openDisks   sync.Map // by VM name: its latest openDisks
	disks       diskWatch
	shutdowns   shutdowns
	refused     sync.Map // by VM name: the time at which disabling autostart last failed
	validated   sync.Map // by VM name: the keys of the checkpoints that DropBrokenCheckpoints has found intact
	looks       sync.Map // by VM name: the latest *look at the images of a guest that runs here
	broken      sync.Map // by VM name: the []vmrecord.Snapshot that DropBrokenCheckpoints last dropped

	checkPowerOff func(ctx context.Context, service string) error        // may be nil
	poweredOff    func(ctx context.Context, service string, cause error) // see OnPowerOff; may be nil
	checkRivals   RivalCheck                                             // may be nil
	proveTarget   func(context.Context, string, cluster.DiskMove) error  // may be nil
	checkTarget   TargetCheck                                            // may be nil
	watchTarget   TargetCheck                                            // may be nil

	findReplicas func(context.Context, *conn, []domxml.Disk) storage.Replicas // replicasOf, except in tests

	mu      sync.Mutex
	managed map[string]bool // names of the configured VMs
	peers   []string        // names of the other nodes
	conns   []*conn
	daemons map[string][]*conn // by VM name: its current libvirtd, then any earlier ones
	stopped map[string]string  // by VM name: why a VM that libvirt has forgotten stopped
	closed  bool
}

// Open returns the host described by o. Each call connects when necessary, so libvirtd may start later or be
// restarted. With o.RunDir, Open begins to clean up after the migrations of an earlier cmand.
func Open(o Options) *Host {
	h := newHost(o.URI)
	h.node, h.runDir, h.starting = o.Node, o.RunDir, o.Starting
	if p := o.Processes; p != nil {
		h.runs, h.starts = p.Runs, &p.Starts
	}
	if o.Damaged != nil {
		h.damaged = o.Damaged
	}
	if o.RunDir != "" {
		h.residents = openResidents(filepath.Join(o.RunDir, "residents"))
	}
	h.dialer = cmp.Or(o.SSH, new(ssh.Dialer))
	h.dial = func(ctx context.Context, to ssh.Destination) (remote, error) {
		c, err := h.dialer.Dial(ctx, to)
		if err != nil {
			return nil, err
		}
		return c, nil
	}
	h.socketDir, h.stateDir = cmp.Or(o.SocketDir, h.socketDir), cmp.Or(o.StateDir, h.stateDir)
	if o.Note != nil {
		h.note = o.Note
	}
	if o.RunDir != "" {
		h.settleInterrupted()
	}
	return h
}

func newHost(uri string) *Host {
	if uri == "" || uri == "auto" {
		uri = conf.DefaultURI
	}
	return &Host{uri: uri, socketDir: DefaultSocketDir, stateDir: cluster.StateDir, limits: defaultLimits, note: func(string, string) {}, findReplicas: replicasOf,
		residents: openResidents(""), starts: new(qemuproc.Starts), damaged: func(cluster.Damage) {},
		volumes: volumeState{shell: storage.LocalShell}, daemons: map[string][]*conn{}, stopped: map[string]string{}}
}

// Configure sets the managed VMs, so that List and Watch cover every libvirtd that may have one of them. If a
// VM's hypervisor_uri changes, the VM's previous libvirtd is also checked for the lifetime of this process.
func (h *Host) Configure(c *conf.Config) {
	managed := map[string]bool{}
	for _, svc := range c.Services {
		if svc.VM != nil {
			managed[svc.Name] = true
			h.daemonFor(svc) // errors are ignored here and reported when the VM is started
		}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.managed, h.peers = managed, nil
	for _, n := range c.Nodes {
		if n.Name != h.node {
			h.peers = append(h.peers, n.Name)
		}
	}
}

// daemonFor returns the libvirtd that is configured for a VM, and records it in h.places.
func (h *Host) daemonFor(svc conf.Service) (*conn, error) {
	uri, err := svc.VM.ConnectURI(h.uri)
	if err != nil {
		return nil, err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	c := h.conn(uri)
	old := slices.DeleteFunc(slices.Clone(h.daemons[svc.Name]), func(o *conn) bool { return o == c })
	h.daemons[svc.Name] = append([]*conn{c}, old...)
	return c, nil
}

// conn returns the connection pool for uri, creating it if necessary. The caller holds h.mu.
func (h *Host) conn(uri string) *conn {
	for _, c := range h.conns {
		if c.uri == uri {
			return c
		}
	}
	c := newConn(uri, h.limits)
	c.closed = h.closed
	h.conns = append(h.conns, c)
	return c
}

// all returns every libvirtd in use, or the default one if none is in use.
func (h *Host) all() []*conn {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.conns) == 0 {
		h.conn(h.uri)
	}
	return slices.Clone(h.conns)
}

// at returns the libvirtds that may have the named VM, starting with the configured one. For a name that
// was never configured, it returns all of them.
func (h *Host) at(name string) []*conn {
	h.mu.Lock()
	daemons := h.daemons[name]
	h.mu.Unlock()
	if daemons == nil {
		return h.all()
	}
	return daemons
}

// Close closes the connections to libvirtd and to other nodes. Calls in progress continue until their
// contexts end. Later calls fail.
func (h *Host) Close() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.closed = true
	h.logins.close()
	for _, c := range h.conns {
		c.Close()
	}
}

func (h *Host) isClosed() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.closed
}

// List returns all running or defined VMs on this host, in no particular order. A VM is left out if it is
// found on one libvirtd but configured for another. If several VMs have the same name, List prefers a running
// one. List also disables autostart for all configured VMs.
func (h *Host) List(ctx context.Context) ([]cluster.VM, error) {
	h.awaitSettled(ctx, "")
	var list []cluster.VM
	seen := map[string]int{} // by VM name: the VM's index in list
	add := func(m cluster.VM) {
		h.noteResident(m)
		i, twice := seen[m.Name]
		switch {
		case !twice:
			seen[m.Name] = len(list)
			list = append(list, m)
		case m.Running && !list[i].Running:
			list[i] = m
		}
	}
	h.mu.Lock()
	names := slices.Collect(maps.Keys(h.daemons))
	h.mu.Unlock()
	runs := h.runsOf(names...) // read this first: a pending start may complete during the queries below
	for _, c := range h.all() {
		vms, err := c.list(ctx, 0)
		if err != nil {
			return nil, err
		}
		h.disableAutostarts(ctx, c)
		for _, m := range vms {
			if configuredHere := slices.Contains(h.at(m.Name), c); configuredHere {
				add(h.markLeftover(m))
			}
		}
	}
	unlisted, err := h.unlisted(ctx, runs, func(name string) bool { i, known := seen[name]; return known && list[i].Running })
	if err != nil {
		return nil, err
	}
	for _, m := range unlisted {
		add(m)
	}
	h.files.setRevisions(ctx, list)
	return list, nil
}

// VM returns the named VM. `found` is false without an error only if libvirtd replies that there is no such
// domain.
func (h *Host) VM(ctx context.Context, name string) (m cluster.VM, found bool, err error) {
	m, c, err := h.findVM(ctx, name)
	return m, c != nil, err
}

// findVM is like Host.VM, but also returns the libvirtd that has the VM, or nil if none has it.
func (h *Host) findVM(ctx context.Context, name string) (m cluster.VM, at *conn, err error) {
	for _, c := range h.at(name) {
		o, found, oerr := h.lookup(ctx, c, name)
		switch {
		case oerr != nil:
			err = errors.Join(err, oerr)
		case found && o.Running:
			return o, c, nil // errors from the other libvirtds do not matter
		case found && at == nil:
			m, at = o, c
		}
	}
	if err != nil {
		return cluster.VM{}, nil, err
	}
	return m, at, nil
}
