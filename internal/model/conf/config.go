package conf

import (
	"strings"
	"time"

	"fangnetz/internal/model/cluster"
)

// Config is what cluster.conf says, with the defaults filled in. It is
// read-only: a change goes through Document and a new Parse.
type Config struct {
	Name    string // of the cluster, at most 15 characters for a node to start
	Version int    // config_version: each update raises it
	Alias   string // another name, for people; nothing refers to it

	ClusterID     uint32 // explicit, or from the name (cman, "Cluster id")
	TwoNode       bool   // one vote is a quorum; only with two nodes of one vote each
	ExpectedVotes int    // 0: sum of the nodes' votes
	Transport     string // udp, udpb, udpu, rdma; empty: not given
	Broadcast     bool   // false
	Multicast     string // address; empty: not given, see MulticastAddr
	TTL           int    // of multicast packets, 1
	Port          int    // UDP, 5405
	AltPort       int    // UDP, of the second link; 0: as Port
	KeyFile       string // empty: that of ccs_tool genkey, else the cluster name is the key
	AdminGroup    string // whose members may configure, as root may; empty: none; not in the original

	Totem Totem
	DLM   DLM

	Arbiter    *Arbiter // nil: none
	StaleState string   // wait or warn; empty: the default, see WaitsIfStale

	QuorumDisk *QuorumDisk `json:",omitempty"` // nil: none

	Nodes        []Node // in file order
	FenceDevices []FenceDevice
	FenceDaemon  FenceDaemon

	CentralProcessing  bool           // enables soft dependencies
	Logs               map[string]Log // by daemon, where they differ from the defaults; see Log
	Domains            []FailoverDomain
	Services           []Service     // vm and service, in file order
	StatusPollInterval time.Duration // 10 s
	Limits             Limits
	Placement          Placement

	// InquorateTimeout is how long after its quorum was lost a node may have a
	// machine running before it resets itself; 60 s. Not in the original: <rm
	// inquorate_timeout>.
	InquorateTimeout time.Duration

	// RememberState keeps enable, disable, freeze, drain and lock across a cold start.
	RememberState bool
	// ShutdownPolicy says what becomes of a node's services when its host is shut
	// down or rebooted, and ShutdownTimeout how long they may migrate away; stop and
	// 300 s. Not in the original: <rm shutdown_policy shutdown_timeout>.
	ShutdownPolicy  string
	ShutdownTimeout time.Duration

	// FaultTimeout is <rm fault_timeout>, the default of VM.FaultTimeout. Decisions use the VM's value.
	FaultTimeout time.Duration
	// FaultFencing allows fencing a node whose storage hangs, or whose QEMU cannot be destroyed.
	FaultFencing bool
	// FailbackDelay is how long a node that failed must be a member before services fail back to it.
	FailbackDelay time.Duration

	// Disabled is <rm disabled>: no service may be started.
	Disabled bool
	// ImplicitIDs is set if no node has a nodeid, so that they are numbered in file order.
	ImplicitIDs bool

	Secrets *Secrets // to be hidden from people; never nil
}

// Limits say how many operations a node may have under way at a time. Not in the
// original: <rm max_starts max_stops max_migrations>.
type Limits struct {
	Starts     int // 4
	Stops      int // 8
	Migrations int // 2; a migration counts at both ends

	MigrationsSet bool // cluster.conf has max_migrations
}

// Totem holds corosync's own settings.
type Totem struct {
	Token     time.Duration // 10 s
	Consensus time.Duration // 0: corosync's
	SecAuth   bool          // true
	NetMTU    int           // bytes that the network carries in a packet; 0: found out
	RRPMode   string        // of two links: passive or active; empty: not given, or none
	Extra     []Attr        // other numbers that corosync is to have, checked, in the order of totemNumbers
}

// What Config.ShutdownPolicy may be.
const (
	ShutdownStop    = "stop"    // they are stopped, and start elsewhere
	ShutdownMigrate = "migrate" // they migrate, and come back; what cannot is stopped
	ShutdownFreeze  = "freeze"  // they are stopped, and wait for the node to be back
)

// Node is one <clusternode>.
type Node struct {
	Name     string
	ID       cluster.NodeID // 0: missing or not a positive number
	Votes    int            // 1
	AltNames []string       // <altname>: one address for each further link
	Fence    []FenceMethod  // in the order in which they are tried
	Unfence  []Device       // run when the node starts, all of them
}

// FenceMethod is one <method>: all its devices must succeed.
type FenceMethod struct {
	Name    string
	Devices []Device
}

// Device is one <device> line: an agent run with the fencedevice's attributes
// and its own.
type Device struct {
	Name  string // of the FenceDevice
	Attrs []Attr // all but name, in file order
	// Implied marks an unfence device that the file does not list.
	Implied bool `json:",omitempty"`
}

// FenceDevice is one <fencedevice>.
type FenceDevice struct {
	Name  string
	Agent string // program, e.g. fence_ipmilan
	Attrs []Attr // all but name, agent included, in file order
}

// Attr is one attribute as written.
type Attr struct{ Key, Value string }

// FenceDaemon is <fence_daemon>.
type FenceDaemon struct {
	PostJoinDelay time.Duration // 6 s
	PostFailDelay time.Duration // 0
	OverrideTime  time.Duration // 3 s: pause between rounds of attempts
	OverridePath  string        // named pipe that fence_ack_manual writes to
	CleanStart    bool          // no startup fencing
	SkipUndefined bool          // no startup fencing of a node without a method
	AgentTimeout  time.Duration // 120 s: one run of an agent, its own delays come on top; not in the original
	NoMonitor     bool          // monitor_devices="0"
}

// FailoverDomain is one <failoverdomain>.
type FailoverDomain struct {
	Name       string         // compared without case
	Ordered    bool           // the member of the least Priority is the best
	Restricted bool           // no other node may run the service
	NoFailback bool           // a running service does not move to a better node that joins
	Members    []DomainMember // in file order; a repeated node ends the list
}

// DomainMember is one <failoverdomainnode>.
type DomainMember struct {
	Node     string // a clusternode's name, exactly
	Priority int    // 1 (best) to 100; 0: missing or out of range, better than 1
}

// Service is a top-level <vm> or <service> of <rm>.
type Service struct {
	Type string // "vm" or "service"
	Name string // without the type

	Domain        string        // empty: none
	Autostart     bool          // true
	Exclusive     int           // from 1: it shares its node with no other service; 0: not
	Recovery      string        // restart, relocate, disable or restart-disable, as written; empty: restart
	MaxRestarts   int           // in place within RestartExpire, before it is relocated; 0: no limit
	RestartExpire time.Duration // a restart counts for so long; 0: for ever
	Depend        string        // full name
	DependMode    string        // hard
	Priority      int           // of several that wait for a busy node, the lowest goes first

	// AntiAffinity is left out of snapshots, which hold only removed services.
	AntiAffinity AntiAffinity `json:"-"`

	Children bool // has child resources: cannot be migrated
	VM       *VM  // for type vm only
	// Machines are the names of those inside a service, as they are written.
	Machines []string `json:",omitempty"`
	// Resources are what must not be on two nodes at once, itself included, by type and
	// each of name, address and device that is written: service:db, ip:10.0.0.5, fs:data,
	// fs:/dev/sdb1, vm:inner.
	Resources []string `json:",omitempty"`
}

// FullName is the name with its type: vm:web.
func (s Service) FullName() string { return s.Type + ":" + s.Name }

// VM holds the attributes of the vm resource agent (rgmanager, "Virtual
// machines: attributes").
type VM struct {
	XMLFile        string        // libvirt's XML, from which it is created as a transient domain
	Path           string        // folders to search for such a file, with colons between them
	Snapshot       string        // folder: a stop saves the VM there, a start restores it
	Migrate        string        // live or pause
	MigrateOptions string        // options of virsh migrate(1), see MigrateFlags
	Tunnelled      bool          // without effect: each migration goes through SSH
	Mapping        string        // migration_mapping, as written
	UseVirsh       string        // as written; anything but 1 or empty makes a start fail
	StatusProgram  string        // shell command that must succeed for a start and a deep check; empty: none
	Hypervisor     string        // auto, qemu, xen
	HypervisorURI  string        // auto: qemu:///system
	MigrationURI   string        // auto
	NoKill         bool          // a guest that does not shut down in time is not destroyed
	StartTimeout   time.Duration // 300 s
	StopTimeout    time.Duration // 120 s
	MigrateTimeout time.Duration // 600 s
	StatusInterval time.Duration // 30 s; a status check at depth 0
	StatusTimeout  time.Duration // 10 s
	DeepInterval   time.Duration // 60 s; the same at depth 10
	DeepTimeout    time.Duration // 20 s

	// The replicated state omits these fields: it holds only removed VMs, which never migrate or recover.

	MigrateTimeoutSet bool          `json:"-"` // otherwise MigrateTimeout limits only the preparation
	MaxDowntime       time.Duration `json:"-"` // migrate_max_downtime; 0: DefaultMaxDowntime
	NoAutoConverge    bool          `json:"-"` // migrate_auto_converge="no"
	FaultTimeout      time.Duration `json:"-"` // fault_timeout, or that of <rm>; 0: off
}

// NodeName returns a node's name, for people: node3 if it is not configured.
func (c *Config) NodeName(id cluster.NodeID) string {
	if n := c.NodeByID(id); n != nil {
		return n.Name
	}
	return "node" + id.String()
}

// NodeByID returns the first node with that id, or nil. No node has id 0.
func (c *Config) NodeByID(id cluster.NodeID) *Node {
	for i := range c.Nodes {
		if id != 0 && c.Nodes[i].ID == id {
			return &c.Nodes[i]
		}
	}
	return nil
}

// NodeByName returns the node of exactly that name, or nil.
func (c *Config) NodeByName(name string) *Node {
	for i := range c.Nodes {
		if c.Nodes[i].Name == name {
			return &c.Nodes[i]
		}
	}
	return nil
}

// ServicesByName indexes the services by full name, for a caller that needs many. Like Service, it
// prefers the first of two with one name.
func (c *Config) ServicesByName() map[string]*Service {
	index := make(map[string]*Service, len(c.Services))
	for i := len(c.Services) - 1; i >= 0; i-- {
		index[c.Services[i].FullName()] = &c.Services[i]
	}
	return index
}

// Service returns the service of that full name, or nil.
func (c *Config) Service(full string) *Service {
	for i := range c.Services {
		if s := &c.Services[i]; strings.HasSuffix(full, s.Name) && s.FullName() == full { // most differ there already
			return &c.Services[i]
		}
	}
	return nil
}
