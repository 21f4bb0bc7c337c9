// Package daemon is the event loop of cmand. It connects the deterministic local.Core with corosync, the
// drivers and the clients, and makes no cluster decisions itself.
//
// One goroutine owns the Core, passes it the messages and membership changes that corosync delivers, and
// executes the effects that it returns (loop.go). Each task, such as starting a VM or fencing a node, runs in
// its own goroutine (action.go, executor.go). API requests wait for their rgmanager.Reply (request.go).
package daemon

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"sync"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/core/local"
	"fangnetz/internal/core/replica"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/host/damage"
	"fangnetz/internal/host/diskuse"
	"fangnetz/internal/host/fence"
	"fangnetz/internal/host/health"
	"fangnetz/internal/host/mirror"
	"fangnetz/internal/host/readiness"
	"fangnetz/internal/host/startguard"
	"fangnetz/internal/host/storage"
	"fangnetz/internal/host/watchdog"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/model/vmrecord"
	"fangnetz/internal/sys/atomicfile"
	"fangnetz/internal/sys/netlink"
	"fangnetz/internal/sys/wait"
)

// Channel delivers messages and membership changes to all nodes in the same order (package corosync).
type Channel interface {
	Local() cluster.NodeID
	// Send multicasts data. It returns when corosync has accepted the message.
	Send(ctx context.Context, data []byte) error
	// Deliveries returns a channel that is closed when the connection is lost. Err then returns the cause.
	Deliveries() <-chan cluster.Delivery
	Err() error
}

// Fencer fences and unfences nodes (package fence).
type Fencer interface {
	// Fence runs one fence method of the victim, and returns the result of each device. It returns an error
	// unless all devices report success. The error matches cluster.ErrManual if an administrator must
	// confirm the fencing. Canceling ctx kills the agent.
	Fence(ctx context.Context, c *conf.Config, a rgmanager.Fence) ([]cluster.Attempt, error)
	// Splits reports whether a method ends with a reboot that runs as separate off and on actions.
	Splits(ctx context.Context, c *conf.Config, node cluster.NodeID, method int) bool
	// PowerOn runs the on action of such a method, and reports whether it ran.
	PowerOn(ctx context.Context, c *conf.Config, node cluster.NodeID, method int) (ran bool, err error)
	// Unfence runs all devices of this node's <unfence>.
	Unfence(ctx context.Context, c *conf.Config, node cluster.NodeID) ([]cluster.Attempt, error)
	// Evict stops a node's corosync, if that node is online.
	Evict(ctx context.Context, node cluster.NodeID) error
}

// Hypervisor runs this node's VMs (package hypervisor). An error never proves that a VM is not running.
type Hypervisor interface {
	vmrecord.Host
	Guests
	List(ctx context.Context) ([]cluster.VM, error)
	VM(ctx context.Context, name string) (m cluster.VM, found bool, err error)
	// SeenOff returns those of the named VMs that are off and stay off. It does not ask libvirtd.
	SeenOff(ctx context.Context, names []string) (off map[string]cluster.OffVM)
	// StartFrom starts a VM. Its error matches cluster.ErrUnstarted if nothing was started.
	StartFrom(ctx context.Context, svc conf.Service, record vmrecord.Record) error
	AwaitStart(ctx context.Context, svc conf.Service, definition string) error
	Stop(ctx context.Context, svc conf.Service) error
	Destroy(ctx context.Context, name string) error
	// Resume does nothing unless an I/O error has paused the VM.
	Resume(ctx context.Context, name string) error
	// Migrate migrates a VM to a node. After an error, here reports whether the VM is known to have stayed
	// on this node.
	Migrate(ctx context.Context, svc conf.Service, node string, progress func(cluster.Progress)) (here bool, err error)
	// Check checks the health of a VM that should run on this node. If deep is set, it also runs the VM's
	// status_program.
	Check(ctx context.Context, svc conf.Service, deep bool) (cluster.Health, error)
	// DiskFault reports whether the disk requests of a running guest fail or hang.
	DiskFault(ctx context.Context, name string, q cluster.DiskQuery) (_ cluster.Fault, detail string)
	// DisksActive reports whether the latest calls of DiskFault have seen the guest complete a request.
	DisksActive(name string) bool
	// Busy describes a VM's libvirt job or frozen file systems, or returns "". EndJobs ends them.
	Busy(ctx context.Context, name string) (string, error)
	EndJobs(ctx context.Context, name string)
	// Emigrated reports whether another tool has migrated a VM that does not run here off this node.
	Emigrated(ctx context.Context, name string) bool
	// CopyDisk, SwitchDisk and EndDiskMove are the steps of a disk move; see local.DiskStep.
	CopyDisk(ctx context.Context, name string, mv cluster.DiskMove, progress func(percent int)) error
	SwitchDisk(ctx context.Context, name string, mv cluster.DiskMove) error
	EndDiskMove(ctx context.Context, name string, mv cluster.DiskMove, recorded string) (cluster.DiskMoveEnd, error)
	// Watch calls f for every change until ctx ends.
	Watch(ctx context.Context, f func(cluster.VMEvent)) error
}

// Services runs this node's <service>s (package resource), which it identifies by their full names. In
// every method, `text` is the active cluster.conf. An error never proves that a service is not running.
type Services interface {
	// Settle stops resources that may have been started outside the cluster, such as at boot. It does so
	// only once, and skips the services that Services.Running lists.
	Settle(ctx context.Context, text string) error
	// Running returns the sorted names of the services that may have resources running on this node.
	Running() []string
	// Whole reports whether all resources of a service were started on this node, and none has failed to
	// stop.
	Whole(name string) bool
	// DeviceUses returns what uses the file systems of services on this node, by service.
	DeviceUses(ctx context.Context, text string, services map[string]cluster.Orders) map[string][]cluster.DeviceUse
	// Start starts a service. Its error matches cluster.ErrUnstarted if nothing was started, and cluster.ErrLacking
	// if a device or a link was missing. Start and Stop follow the cluster.Orders of ctx.
	Start(ctx context.Context, text, name string) error
	// Stop stops the resources that were started, even if cluster.conf has changed since. A hard stop uses
	// short timeouts.
	Stop(ctx context.Context, name string, hard bool) error
	// Check checks the health of a service that should run on this node. It also restarts the resources that
	// recover independently, and applies a changed configuration.
	Check(ctx context.Context, text, name string) (cluster.Health, error)
	// Convalesce restarts the failed resources of a partially running service.
	Convalesce(ctx context.Context, text, name string) error
}

// Watchdog kills what runs on this node unless it is fed regularly (package watchdog).
type Watchdog interface {
	// Feed confirms that this node may run VMs now. It does not block.
	Feed()
	// Running returns the PIDs of the named VMs, without depending on libvirt. After an error the list may
	// be incomplete.
	Running(vms []string) ([]int, error)
	// Kill kills the named VMs, and returns the PIDs that it killed.
	Kill(vms []string) ([]int, error)
}

// Options holds the paths and drivers of a Daemon. Every driver is required, unless its comment says that it can be
// nil.
type Options struct {
	Damage *damage.Reports // this node's reports of damaged data

	Config     string // path of cluster.conf
	StateDir   string // directory for persistent state: claim.json, definitions, config, history
	RunDir     string // runtime directory; may contain a file of an earlier release (see earlierFiles)
	Disk       atomicfile.Disk
	Self       local.Self // this node; the function New fills in Self.Node and the fields that come from disk
	Channel    Channel
	Fencer     Fencer
	Hypervisor Hypervisor
	Services   Services
	Reset      func(why string) // see Executor.Reset
	Watchdog   Watchdog         // nil in a single-node cluster
	// Storage supervises DLM, shared volume groups and GFS2.
	Storage *storage.Supervisor
	// SetDisarmed disarms the watchdog for maintenance mode, or arms it again. It records the setting in a
	// file, from which a restarted cmand sets Self.Disarmed. It is nil without a Watchdog.
	SetDisarmed func(disarmed bool) error
	// Reconfigure is called when a new configuration becomes active on this node, or when an administrator
	// sets the expected votes. If `expected` is 0, the votes of c apply.
	Reconfigure func(ctx context.Context, c *conf.Config, expected int) error
	// Validate checks a new configuration on this host.
	Validate Validator
	// Objections returns the reasons why this host cannot accept a new cluster.conf, such as changes that
	// the running corosync cannot apply, or services that could not start again. Every member is asked
	// before any of them activates the file.
	Objections func(ctx context.Context, next *conf.Document) []string
	// Quorum reads and changes corosync's votes.
	Quorum Quorum
	// Ring reports which nodes are reachable while no membership forms. It is nil in a single-node cluster.
	Ring Ring
	// EpochStore stores the latest epoch (the sequence number of a quorum) on the quorum disk. It is used
	// only while cluster.conf has a quorum disk.
	EpochStore EpochStore
	// SetOutdated tells the quorum device whether this node is waiting for an absent node that may have
	// newer cluster state, and so must give up the device's vote. It does not block.
	SetOutdated func(outdated bool)
	// SetRank tells the quorum disk this node's rank in a split, and Manager.SoleIn and PeerDown. It does not block.
	SetRank func(rank cluster.SplitRank, soleIn uint64, peerDown bool)
	// SetCutOff tells the witness whether a local service has lost its uplink. It does not block.
	SetCutOff func(bool)
	// EndClaim tells the quorum disk that a node is off, and reports whether it waited for that node.
	EndClaim func(context.Context, cluster.NodeID) bool
	// Keep carries out a local.Keep. It does not block, and is nil without a Watchdog.
	Keep func(until time.Time)
	// Witness is used only while cluster.conf has a witness.
	Witness Witness
	// Device returns the status of the quorum device, or nil if there is none.
	Device func(ctx context.Context) *cluster.QuorumDevice
	// Keyring stores the corosync key. It is nil in a single-node cluster.
	Keyring Keyring
	// FenceRunner runs fence agents for fence_node and fence_check.
	FenceRunner FenceRunner
	// Logins are those of the FenceRunner, which the members share.
	Logins *fence.Logins
	// Audit tests BMCs and migration paths.
	Audit AuditHost
	// WatchdogKills returns the VMs that the watchdog process has killed since the previous call.
	WatchdogKills func() []watchdog.Kill
	// Inquirer asks about an absent node before its startup fencing.
	Inquirer Inquirer
	Blocks   func(ctx context.Context, node string, exceptManaged bool) bool // see Executor.Blocks
	// Examine runs the checks of cmand doctor on this host, in a separate process.
	Examine func(ctx context.Context) (cluster.Examination, error)
	// Baseline returns the findings of cmand doctor for which libvirt compares the nodes.
	Baseline func(context.Context, []cluster.Examination) []cluster.Finding
	// Prober checks whether this node can run its VMs.
	Prober health.Prober
	// HostTargets are the objects that Prober checks for all VMs, such as libvirtd and the system disk.
	HostTargets []readiness.Target
	// Sizer measures this node and its VMs.
	Sizer Sizer
	// CPUMeter supplies the samples for balancing.
	CPUMeter CPUMeter
	// Observer measures the load, takes screenshots and reads addresses.
	Observer Observer
	// OpenDisplay connects to the display of a VM on this node.
	OpenDisplay func(ctx context.Context, name string) (cluster.Display, error)
	DialPeer    PeerDialer
	// StoreManagerStop keeps Self.ManagerStopped for the next cmand of this boot.
	StoreManagerStop func(stopped bool) error
	// AbsentGuests asks a host without cmand about its guests. It may be nil.
	AbsentGuests AbsentGuests
	// Persister defines a VM in libvirt before it is released.
	Persister Persister
	// DiskMover checks disk moves.
	DiskMover DiskMover
	// Mirrors manages DRBD resources. New sets its Cluster.
	Mirrors *mirror.Keeper
	// StartGuard is the libvirt hook.
	StartGuard *startguard.Guard
	// LibvirtStatus is the directory in which libvirt describes its running domains. It may be empty.
	LibvirtStatus string
	// KeptLocks is hypervisor.Host.KeptLocks, Multipaths is storage.Multipaths, Links is netlink.Read, and HostUses is resource.HostUses.
	KeptLocks  func(ctx context.Context, vm string) error
	Multipaths func(context.Context) ([]storage.Multipath, error)
	Links      func() (netlink.Links, error)
	HostUses   diskuse.Survey
	// CheckChains is hypervisor.Host.CheckChains. It may be nil.
	CheckChains func(context.Context, domxml.Domain, vmrecord.Chains) error
	// Rebooter runs the upgrade hooks and reboots this host.
	Rebooter Rebooter
	// ReadHookLog returns the end of the output of the upgrade hooks.
	ReadHookLog func() (string, error)
	// Override opens the pipe of fence_ack_manual; see OpenPipe.
	Override func(path string) (Pipe, error)
	// RemovePipe removes such a pipe that an earlier cmand has left.
	RemovePipe func(path string) error
	Log        *slog.Logger
}

// Daemon is one node's cmand without its drivers. It implements wire.Backend.
type Daemon struct {
	*link
	keyRotation
	voting
	fenceCommands
	recordSyncer
	configHistory
	stateFiles
	healthChecks
	examiner
	*auditor
	observer
	consoles
	releaser
	holder
	diskMoves
	startGuard

	o            Options
	executor     Executor
	since, ended time.Time // of the event loop
	leave        chan bool // receives the request to leave; true if the host is shutting down
	leaveOnce    sync.Once
	farewell     *wire.Event // the watchers' last event after a graceful leave; set before link.stopped is closed

	// The loop owns these fields. Other goroutines reach them through runOnLoop and query.

	cancels       map[*local.Task]context.CancelCauseFunc // cancel functions of the running tasks
	reconfiguring series                                  // orders the calls of Options.Reconfigure, independently of disk writes
	entered       joinTimes
	lastView      time.Time             // when the membership last changed
	device        *cluster.QuorumDevice // nil without a quorum device
	late          lag
	decisions     int                          // number of corosync deliveries processed
	deciding      time.Duration                // total time that the core spent on deliveries
	watchers      map[chan struct{}]bool       // channels that are signaled when the status may have changed
	migrations    map[string]cluster.Migration // migrations in progress, by service
	shown         *wire.Event                  // the latest event that was built for the watchers
	stale         bool                         // whether `shown` is out of date

	takingKills sync.Mutex // see takeKills

	resized    chan struct{} // signaled when the size of a VM or of this node may have changed
	protection protectionCache
	alarms     alarmFacts
	history    *history
	hardStops  *hardStops
	damage     *damageWatch
	deliveries deliveries

	files sync.WaitGroup // goroutines that write files or apply a configuration, and may hang on a disk
}

type reply = rgmanager.Reply

// New returns a daemon that starts from the text of cluster.conf.
func New(o Options, config string) *Daemon {
	self := o.Channel.Local()
	past, recorded := readClaim(o)
	var older string
	codec := replica.NewSmallCodec()
	o.Self.Node, o.Self.Unclean, o.Self.Left = self, past.Unclean(o.Self.BootID), past.Clean
	if o.Self.Epochs, older = past.Claim(codec.Conf(config)); older != "" {
		o.Log.Warn(older)
	}
	o.Self.Intent = readIntent(o, codec.Conf(config))
	o.Self.ConfigActive = past.WasActive(codec.Conf(config))
	if past.Latest() > 0 {
		o.Log.Info("last quorate membership of this node", "cluster", past.Cluster, "epoch", past.Epoch, "version", past.Version, "members", past.Members)
	}
	l := &link{self: self, runID: o.Self.RunID, log: o.Log, asks: make(chan func() []local.Effect), stopped: make(chan struct{}), outbox: make(chan []byte),
		replies: map[string]chan reply{}, asked: map[string]awaited{}}
	d := &Daemon{
		link: l, o: o, since: time.Now(), leave: make(chan bool, 1), resized: make(chan struct{}, 1), entered: joinTimes{},
		cancels: map[*local.Task]context.CancelCauseFunc{}, watchers: map[chan struct{}]bool{}, migrations: map[string]cluster.Migration{},
	}
	d.keyRotation = keyRotation{link: l, keyring: o.Keyring, act: d.Act, status: d.Status}
	d.voting = voting{link: l, quorum: o.Quorum, witness: o.Witness, counting: make(chan struct{}, 1), leaving: map[cluster.NodeID]*departing{}}
	d.fenceCommands = fenceCommands{link: l, runner: o.FenceRunner, inquirer: o.Inquirer, witness: o.Witness, endClaim: o.EndClaim}
	o.Logins.Share = func(ctx context.Context, login fence.Login) {
		l.broadcastUnreplicated(ctx, unreplicated{Login: &login})
	}
	d.auditor = newAuditor(&d.fenceCommands, o)
	d.damage = &damageWatch{link: l, reports: o.Damage, keeper: d.executor.keeper, publish: d.amendAudit}
	d.fenceCommands.checked = d.refreshAudits
	d.configHistory = configHistory{link: l, o: &o}
	d.recordSyncer = recordSyncer{link: l, executor: &d.executor, redefined: d.RecheckVM, definitions: &definitions{filepath.Join(o.StateDir, "definitions"), o.Log.Warn}}
	d.observer = observer{link: l, host: o.Observer}
	d.consoles = consoles{link: l, openDisplay: o.OpenDisplay, dialPeer: o.DialPeer, watchStatus: d.Watch}
	d.releaser = releaser{link: l, persister: o.Persister, daemon: d, turn: make(chan struct{}, 1)}
	d.examiner = examiner{healthChecks: &d.healthChecks, examineHost: o.Examine, baseline: o.Baseline}
	d.healthChecks = healthChecks{link: l, keeper: d.executor.keeper, doubtRoutes: d.auditSoon, monitor: health.New(health.Options{
		Node: self, Cluster: &d.healthChecks, Text: d.healthChecks.activeText, Fencing: &d.fenceCommands, Prober: o.Prober, HostTargets: o.HostTargets, Multipaths: o.Multipaths, Links: o.Links,
		Resized: d.healthChecks.resized, Log: o.Log})}
	d.executor = Executor{vmLead: vmLead, Health: &d.healthChecks, Fencer: o.Fencer, Inquirer: o.Inquirer, AbsentGuests: o.AbsentGuests, Blocks: o.Blocks, Network: o.Ring, EpochStore: o.EpochStore, Witness: o.Witness, Hypervisor: o.Hypervisor, Services: o.Services, Reset: o.Reset, Kept: d.definitions.of, Log: o.Log.Info, Warn: o.Log.Warn}
	d.stateFiles = stateFiles{o: &o, active: []byte(config), storeDiskEpoch: d.executor.StoreDiskEpoch, claim: past, recorded: recorded, writing: make(chan struct{}, 1), recording: make(chan struct{}, 1)}
	d.openRecords(&o)
	use := newDiskTracker(o, self, d.executor.Records)
	d.holder = holder{link: l, dir: filepath.Join(o.RunDir, "holds"), disks: o.DiskMover}
	d.diskMoves = diskMoves{link: l, mover: o.DiskMover, checks: &d.healthChecks, use: use, mirrors: o.Mirrors}
	d.startGuard = startGuard{link: l, hook: o.StartGuard, use: use, survey: o.HostUses, libvirt: o.Hypervisor, health: d.monitor, changes: make(chan struct{}, 1), moved: make(chan struct{}, 1)}
	d.executor.guard, d.healthChecks.diskRivals, o.Self.Holds = &d.startGuard, use.Rivals, d.inheritHolds()
	d.executor.mayWait = func(ctx context.Context) (may bool) {
		d.query(ctx, func() { may = d.core.StopsMayWait() })
		return may
	}
	d.executor.moves, d.executor.keptLocks, d.healthChecks.checkRecord = &d.diskMoves, o.KeptLocks, d.executor.checkRecord
	d.healthChecks.replacements = d.replacements
	d.executor.syncer, d.executor.checkChains, d.healthChecks.renew = &d.recordSyncer, o.CheckChains, d.renewRecord
	d.healthChecks.usedByMember = d.startGuard.usedByMember
	d.core = local.NewCore(o.Self, config, codec, time.Now())
	d.history = openHistory(filepath.Join(o.StateDir, "history"), d.conf().Secrets, o.Log)
	d.hardStops, d.deliveries = openHardStops(l, &o, d.history), deliveries{}
	o.Mirrors.Cluster = &mirrorLink{d: d}
	d.executor.meter = &meter{Sizer: o.Sizer}
	return d
}

// RecheckVM schedules a check and a measurement of a VM, such as vm:web, whose definition has
// changed on this node. It does not block, and any goroutine may call it.
func (d *Daemon) RecheckVM(service string) {
	d.monitor.Recheck(service)
	wait.Wake(d.startGuard.changes)
	d.remeasure()
}

// Leave asks the daemon to leave gracefully. Its services are stopped, so that other nodes start them, and
// then Run returns local.ErrLeft.
func (d *Daemon) Leave() { d.leaveOnce.Do(func() { d.leave <- false }) }

// Shutdown is like Leave, for a host that is shutting down or rebooting. <rm shutdown_policy> decides what
// happens to the services.
func (d *Daemon) Shutdown() { d.leaveOnce.Do(func() { d.leave <- true }) }

// Restart announces a restart to the other nodes. Run then returns local.ErrRestart, and the services keep
// running.
func (d *Daemon) Restart(ctx context.Context) {
	d.runOnLoop(ctx, func() []local.Effect { return d.core.Restart(time.Now()) })
}

// StandIn returns what may feed the watchdog until the next cmand runs, and the active cluster.conf. Call it only
// after Run has returned local.ErrRestart.
func (d *Daemon) StandIn() (s local.StandIn, config string, ok bool) {
	s, ok = d.core.StandIn(d.ended)
	s.For -= time.Since(d.ended)
	return s, d.core.Text(), ok
}

// MayDisarm is local.Core.MayDisarm. Call it only after Run has returned local.ErrLeft.
func (d *Daemon) MayDisarm() bool { return d.core.MayDisarm() }

// Run runs the daemon until ctx is canceled, the daemon has left (local.ErrLeft) or restarts (local.ErrRestart),
// leaving has timed out (local.ErrOverdue), or a fatal error occurs, such as the loss of corosync. After a fatal error outside
// maintenance mode, Run stops this node's services before returning, because other nodes will take them
// over.
func (d *Daemon) Run(ctx context.Context) error {
	inner, cancel := context.WithCancel(ctx)
	d.executor.Progress = func(m cluster.Migration) { d.broadcastProgress(inner, m) }
	d.executor.DiskProgress = func(service string, percent int) { d.query(inner, func() { d.core.SetDiskProgress(service, percent) }) }
	for _, hold := range d.inherited {
		go d.followHold(hold)
	}
	d.files.Go(func() { d.keepGuard(inner) })
	d.wg.Go(func() { d.sender(inner) })
	d.wg.Go(func() { d.watch(inner) })
	d.files.Go(func() { d.begun(inner) })
	d.files.Go(func() { d.history.keep(inner) })
	d.files.Go(func() { d.hardStops.keep(inner) })
	d.wg.Go(func() { d.hardStops.share(inner) })
	d.wg.Go(func() { d.feed(inner) })
	d.wg.Go(func() { d.reportWatchdogKills(inner) })
	d.wg.Go(func() { d.watchRing(inner) })
	d.wg.Go(func() { d.mindKeys(inner) })
	d.wg.Go(func() { d.monitorDevice(inner) })
	d.wg.Go(func() { d.monitor.Run(inner) })
	d.wg.Go(func() { d.monitorSizes(inner) })
	d.wg.Go(func() { d.monitorLoad(inner) })
	d.wg.Go(func() { d.followAlarms(inner) })
	d.startAudits(inner)
	d.files.Go(func() { d.o.Mirrors.Run(inner) })
	d.files.Go(func() { d.damage.run(inner) })
	d.files.Go(func() { d.o.Storage.Run(inner, d) })
	d.wg.Go(func() { d.pauseDLM(inner) })
	d.wg.Go(func() { d.override(inner, d.o.Override, d.o.RemovePipe, d.Watch) })
	d.keepConfig(&d.files)
	err := d.loop(inner)
	d.ended = time.Now()
	if errors.Is(err, local.ErrLeft) {
		d.farewell = &wire.Event{Status: d.status(), Left: true, PowerOffs: d.powerOffs()}
	}
	close(d.stopped)
	cancel()
	// Wait for the tasks first, so that none of them starts a VM after the VMs have been destroyed below.
	if !ends(&d.wg, tasksTime) {
		d.log.Error("local operations did not finish before the timeout", "for", tasksTime)
	}
	switch {
	case errors.Is(err, local.ErrLeft) || errors.Is(err, local.ErrRestart) || ctx.Err() != nil:
	case d.core.Disarmed():
		d.log.Error("cmand is exiting; services keep running because maintenance mode is on", "err", err)
	case errors.Is(err, local.ErrOverdue):
		d.stopServices(withPowerOffCause(context.Background(), err.Error()), overdueTime)
	case d.core.KeepsAtExit(d.ended, err) && d.core.HostShutsDown():
		d.log.Error("cmand is exiting while the host shuts down; shutting down its VMs", "err", err)
		d.shutDownAll()
	case d.core.KeepsAtExit(d.ended, err):
		d.log.Error("cmand is exiting; services keep running for the rest of outage_timeout", "err", err)
	default:
		d.log.Error("this node cannot continue; stopping its services", "err", err)
		d.destroyAll(err)
	}
	d.files.Go(d.history.flush)
	d.files.Go(func() { d.hardStops.flush(errors.Is(err, local.ErrLeft)) })
	ends(&d.files, filesTime)
	if errors.Is(err, local.ErrLeft) {
		d.left()
		d.leaveMirrors()
	}
	return err
}

const (
	// tasksTime is how long an exiting daemon waits for running tasks.
	tasksTime = 10 * time.Second
	// overdueTime is how long an exiting daemon waits for the hard stop of <service>s after leaving has timed
	// out.
	overdueTime = 12 * time.Second
	// filesTime is how long an exiting daemon waits for writes that safety does not depend on.
	filesTime = 2 * time.Second
)

// ends waits for wg, and reports whether it is done within limit.
func ends(wg *sync.WaitGroup, limit time.Duration) bool {
	done := make(chan struct{})
	go func() {
		wg.Wait()
		close(done)
	}()
	select {
	case <-done:
		return true
	case <-time.After(limit):
		return false
	}
}

// stopServices hard-stops the <service>s that run on this node. It does not stop VMs.
func (d *Daemon) stopServices(ctx context.Context, limit time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var wg sync.WaitGroup
	for _, name := range d.o.Services.Running() {
		wg.Go(func() {
			if err := d.o.Services.Stop(ctx, name, true); err != nil {
				d.log.Error("cannot stop service", "service", name, "err", err)
			}
		})
	}
	wg.Wait()
}

// destroyAll destroys all configured VMs on this node, and hard-stops its <service>s.
func (d *Daemon) destroyAll(cause error) {
	ctx, cancel := context.WithTimeout(withPowerOffCause(context.Background(), "cmand cannot continue: "+cause.Error()), time.Minute)
	defer cancel()
	var wg sync.WaitGroup
	wg.Go(func() { d.stopServices(ctx, time.Minute) })
	for _, c := range d.conf().Services {
		if c.VM == nil {
			continue
		}
		wg.Go(func() {
			if err := d.o.Hypervisor.Destroy(ctx, c.Name); err != nil {
				d.log.Error("cannot stop service", "service", c.FullName(), "err", err)
			}
		})
	}
	wg.Wait()
}
