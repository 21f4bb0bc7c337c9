// Package hypervisor lists, starts, checks, stops and live-migrates virtual
// machines through libvirt, in place of the vm resource agent (rgmanager,
// "Virtual machines: attributes", "Virtual machines: actions"). A migration
// travels inside this process's own SSH connection: nothing listens on TCP.
//
// It reports and never decides. A libvirtd that is down or hangs gives an
// error, never "not running": a caller that took the one for the other would
// start a machine twice. The same goes for a definition that is there and
// cannot be read.
//
// Not here: when to start what (package rgmanager), and killing machines whose libvirtd
// is gone (package watchdog).
package hypervisor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"fangnetz/internal/host/storage"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/ssh"
)

// Options says where libvirt and its peers are. The zero value suits cmand.
type Options struct {
	Node      string      // this node's name in cluster.conf
	URI       string      // what hypervisor_uri="auto" means; empty: conf.DefaultURI
	SocketDir string      // absolute, the same on all nodes; empty: DefaultSocketDir
	StateDir  string      // cmand's state directory; empty: /var/lib/cmand
	SSH       *ssh.Dialer // how the other nodes are reached; nil: as the running user does
	// Note gets what was done to a VM beyond what was asked for, and
	// what was not done; nil: it is not reported. Several goroutines call it.
	Note func(machine, text string)
}

// Host is the hypervisor of one node: one libvirtd, or several where
// machines differ in hypervisor_uri. Its methods may be called from several
// goroutines at once.
type Host struct {
	uri        string // what auto means
	socketDir  string
	stateDir   string
	node       string
	volumes    volumeState
	fileCalls  gate     // see onStorage
	guests     sync.Map // []cluster.Guest by *conn, as last listed
	files      stateFiles
	migrating  sync.Map                                                      // names of VMs with an outgoing migration
	dial       func(ctx context.Context, to ssh.Destination) (remote, error) // SSH to a node
	logins     logins
	limits     limits
	note       func(machine, text string)
	startNotes sync.Map // by VM name: the set of texts that were noted since its last successful start
	diskErrors sync.Map // cluster.Health by name, of VMs that an I/O error has paused
	refused    sync.Map // machine whose autostart could not be switched off: when

	checkPowerOff func(ctx context.Context, service string) error        // may be nil
	poweredOff    func(ctx context.Context, service string, cause error) // see OnPowerOff; may be nil
	checkRivals   RivalCheck                                             // may be nil
	checkTarget   TargetCheck                                            // may be nil

	mu      sync.Mutex
	managed map[string]bool // by the configuration
	peers   []string        // names of the other nodes
	conns   []*conn
	places  map[string][]*conn // where a VM is, or was since this process started; its present place first
	stopped map[string]string  // libvirt's reason for the end of machines that it has forgotten
	late    map[string]int     // starts of a machine that were given up, and that libvirt has not answered yet
	closed  bool
}

// Open returns the host described by o. It does not connect: each call does
// when there is no connection, so that libvirtd may start later, or be restarted.
func Open(o Options) *Host {
	h := newHost(o.URI)
	h.node = o.Node
	dialer := cmp.Or(o.SSH, new(ssh.Dialer))
	h.dial = func(ctx context.Context, to ssh.Destination) (remote, error) {
		c, err := dialer.Dial(ctx, to)
		if err != nil {
			return nil, err
		}
		return c, nil
	}
	h.socketDir, h.stateDir = cmp.Or(o.SocketDir, h.socketDir), cmp.Or(o.StateDir, h.stateDir)
	if o.Note != nil {
		h.note = o.Note
	}
	return h
}

func newHost(uri string) *Host {
	if uri == "" || uri == "auto" {
		uri = conf.DefaultURI
	}
	return &Host{uri: uri, socketDir: DefaultSocketDir, stateDir: "/var/lib/cmand", limits: defaultLimits, note: func(string, string) {},
		volumes: volumeState{shell: storage.LocalShell}, places: map[string][]*conn{}, stopped: map[string]string{}, late: map[string]int{}}
}

// Configure says which machines there are, so that List and Watch look
// wherever one of them may be. A place that a machine had before is looked at
// as well, as long as this process lives.
func (h *Host) Configure(c *conf.Config) {
	managed := map[string]bool{}
	for _, svc := range c.Services {
		if svc.VM != nil {
			managed[svc.Name] = true
			h.place(svc) // what is wrong with it is said when it is started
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

// place returns the libvirtd that a machine belongs to.
func (h *Host) place(svc conf.Service) (*conn, error) {
	uri, err := svc.VM.ConnectURI(h.uri)
	if err != nil {
		return nil, err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	c := h.conn(uri)
	old := slices.DeleteFunc(slices.Clone(h.places[svc.Name]), func(o *conn) bool { return o == c })
	h.places[svc.Name] = append([]*conn{c}, old...)
	return c, nil
}

// conn returns the one for uri; h.mu is held.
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

// all returns every libvirtd in use, the default one when none is.
func (h *Host) all() []*conn {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.conns) == 0 {
		h.conn(h.uri)
	}
	return slices.Clone(h.conns)
}

// at returns where the machine called name may be, its own place first; a
// name that was never configured may be anywhere.
func (h *Host) at(name string) []*conn {
	h.mu.Lock()
	places := h.places[name]
	h.mu.Unlock()
	if places == nil {
		return h.all()
	}
	return places
}

// Close gives up the connections to libvirtd and to other nodes. Calls under way end by their
// own contexts; later ones fail.
func (h *Host) Close() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.closed = true
	h.logins.close()
	for _, c := range h.conns {
		c.Close()
	}
}

// List returns all machines of this host, running or defined, in no
// particular order; of several with one name, one that runs. Autostart is switched off for
// machines of the configuration, running or not.
func (h *Host) List(ctx context.Context) ([]cluster.VM, error) {
	var list []cluster.VM
	seen := map[string]int{} // index in list
	late := h.lateStarts()   // before libvirt is asked
	for _, c := range h.all() {
		machines, err := c.list(ctx, 0)
		if err != nil {
			return nil, err
		}
		h.disableAutostarts(ctx, c)
		for _, m := range machines {
			if !slices.Contains(h.at(m.Name), c) {
				continue // not managed there
			}
			i, twice := seen[m.Name]
			switch {
			case !twice:
				seen[m.Name] = len(list)
				list = append(list, m)
			case m.Running && !list[i].Running:
				list[i] = m
			}
		}
	}
	h.files.setRevisions(ctx, list)
	for name := range late {
		if i, known := seen[name]; !known || !list[i].Running {
			return nil, errLate(name)
		}
	}
	return list, nil
}

// VM returns the machine called name, and whether this host knows it.
// It reports false only when libvirtd says so itself.
func (h *Host) VM(ctx context.Context, name string) (m cluster.VM, found bool, err error) {
	m, c, err := h.look(ctx, name)
	return m, c != nil, err
}

// look is VM that also says where it found the machine; nil: nowhere.
func (h *Host) look(ctx context.Context, name string) (m cluster.VM, at *conn, err error) {
	for _, c := range h.at(name) {
		o, found, oerr := h.lookup(ctx, c, name)
		switch {
		case oerr != nil:
			err = errors.Join(err, oerr)
		case found && o.Running:
			return o, c, nil // whatever the others would say
		case found && at == nil:
			m, at = o, c
		}
	}
	if err != nil {
		return cluster.VM{}, nil, err
	}
	return m, at, nil
}

// lookup asks one libvirtd for a machine. While a start that was given up may
// still be carried out it is unknown whether the VM runs.
func (h *Host) lookup(ctx context.Context, c *conn, name string) (m cluster.VM, found bool, err error) {
	late := h.lateStarts() // before libvirt is asked
	m, found, err = c.lookup(ctx, name)
	if err == nil && !m.Running && late[name] > 0 {
		return cluster.VM{}, false, errLate(name)
	}
	return m, found, err
}

func errLate(name string) error {
	return unanswered{fmt.Errorf("libvirtd has not yet completed an earlier request to start VM %q", name)}
}

// lateStarts are the machines that may yet be started by a call that was
// given up.
func (h *Host) lateStarts() map[string]int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return maps.Clone(h.late)
}

// leave abandons a call that may start the VM called name.
func (h *Host) leave(name string, returned <-chan answer[struct{}]) {
	h.mu.Lock()
	h.late[name]++
	h.mu.Unlock()
	go func() {
		<-returned
		h.mu.Lock()
		defer h.mu.Unlock()
		if h.late[name]--; h.late[name] == 0 {
			delete(h.late, name)
		}
	}()
}
