// Package daemon is cmand's loop: deliveries of the ordered channel go to package
// replica, the actions that name this node are carried out, and their ends are
// multicast as events. It decides nothing itself.
//
// Core is the deterministic part, which knows neither goroutines nor clock nor
// drivers, and can be simulated. One goroutine owns it (loop.go); each task runs in
// its own (action.go, executor.go); the socket's requests wait for their Reply
// (request.go).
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
	"fangnetz/internal/host/health"
	"fangnetz/internal/host/readiness"
	"fangnetz/internal/host/storage"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/vmrecord"
	"fangnetz/internal/sys/atomicfile"
)

// Channel is the ordered channel between the nodes (package corosync).
type Channel interface {
	Local() cluster.NodeID
	// Send multicasts data; it returns when the message is handed over.
	Send(ctx context.Context, data []byte) error
	// Deliveries is closed when the channel has ended; Err then says why.
	Deliveries() <-chan cluster.Delivery
	Err() error
}

// Fencer cuts nodes off (package fence).
type Fencer interface {
	// Fence runs one method of the victim. It returns what became of each
	// device; an error unless all of them report success, which is or wraps
	// cluster.ErrManual when it is a person's turn. Cancelling ctx kills the agent.
	Fence(ctx context.Context, c *conf.Config, a rgmanager.Fence) ([]cluster.Attempt, error)
	// Splits reports whether a method ends with a reboot that consists of off and on.
	Splits(ctx context.Context, c *conf.Config, node cluster.NodeID, method int) bool
	// PowerOn runs the on of a method that Splits, and reports whether it did.
	PowerOn(ctx context.Context, c *conf.Config, node cluster.NodeID, method int) (ran bool, err error)
	// Unfence runs all devices of this node's <unfence>.
	Unfence(ctx context.Context, c *conf.Config, node cluster.NodeID) ([]cluster.Attempt, error)
	// Evict has a node's corosync end, if it is in the ring.
	Evict(ctx context.Context, node cluster.NodeID) error
}

// Hypervisor runs this node's machines (package hypervisor). An error never
// means that a machine does not run.
type Hypervisor interface {
	vmrecord.Host
	List(ctx context.Context) ([]cluster.VM, error)
	VM(ctx context.Context, name string) (m cluster.VM, found bool, err error)
	// StartFrom reports with an error that is cluster.ErrUnstarted that nothing was
	// begun.
	StartFrom(ctx context.Context, svc conf.Service, record vmrecord.Record) error
	Stop(ctx context.Context, svc conf.Service) error
	Destroy(ctx context.Context, name string) error
	// Resume does nothing unless an I/O error has paused the VM.
	Resume(ctx context.Context, name string) error
	// Migrate reports, along with an error, whether the machine is known to
	// have stayed here.
	Migrate(ctx context.Context, svc conf.Service, node string, progress func(cluster.Progress)) (here bool, err error)
	// Check looks at a machine that should run here; deep asks its
	// status_program too.
	Check(ctx context.Context, svc conf.Service, deep bool) (cluster.Health, error)
	// Watch calls f for every change until ctx ends.
	Watch(ctx context.Context, f func(cluster.VMEvent)) error
}

// Services runs this node's <service>s (package resource), by their full names.
// Text is the cluster.conf in force. An error never means that one does not run.
type Services interface {
	// Settle stops once what may have been started without the cluster, such as at
	// boot. It does not touch what Running knows.
	Settle(ctx context.Context, text string) error
	// Running are those of which something may run here, sorted.
	Running() []string
	// Whole reports whether all of a service was started here, and none of it
	// failed to stop.
	Whole(name string) bool
	// Start reports with an error that is cluster.ErrUnstarted that nothing was
	// begun.
	Start(ctx context.Context, text, name string) error
	// Stop stops what was started, whatever cluster.conf says now. Hard leaves little
	// time for it.
	Stop(ctx context.Context, name string, hard bool) error
	// Check looks at a service that should run here, restarts what is restarted by
	// itself, and follows a new text.
	Check(ctx context.Context, text, name string) (cluster.Health, error)
	// Convalesce starts again what was given up of a service.
	Convalesce(ctx context.Context, text, name string) error
}

// Watchdog ends what runs on this node when it is not fed (package watchdog).
type Watchdog interface {
	// Feed says that this node may have machines running now. It does not wait.
	Feed()
	// Running returns the pids of what runs the machines of these names,
	// whether libvirt answers or not; an error says that there may be more.
	Running(machines []string) ([]int, error)
	// Kill ends those, and returns the pids that it has killed.
	Kill(machines []string) ([]int, error)
}

// Options says what a Daemon works with.
type Options struct {
	Config     string // path of cluster.conf
	StateDir   string // has what outlives a boot: claim.json, definitions, config, history
	RunDir     string // may have a file of an earlier release (earlierFiles)
	Disk       atomicfile.Disk
	Self       local.Self // New sets Node, Epoch and Unclean
	Channel    Channel
	Fencer     Fencer
	Hypervisor Hypervisor
	Services   Services // nil: they are shown, and do not start
	Watchdog   Watchdog // nil: none
	// Storage supervises DLM, shared volume groups and GFS2; nil: they are not used.
	Storage *storage.Supervisor
	// SetDisarmed disarms or arms the watchdog and records that for Self.Disarmed; nil: there is none.
	SetDisarmed func(disarmed bool) error
	// Reconfigure is called when a new configuration is in force here, or an
	// administrator has set the expected votes; 0: they are as c says.
	Reconfigure func(ctx context.Context, c *conf.Config, expected int) error
	// Validate checks a new configuration on this host; nil: only package conf checks it.
	Validate Validator
	// Objections are, in words, what speaks on this host against a new cluster.conf: what
	// the running ring cannot take over, services that could not start again. Every
	// member is asked before any of them activates it; nil: nothing.
	Objections func(ctx context.Context, next *conf.Document) []string
	// Quorum counts the votes and changes them; nil: what is shown is computed from
	// cluster.conf.
	Quorum Quorum
	// Ring tells which nodes are heard when no ring forms; nil: that is not known.
	Ring Ring
	// EpochStore is the quorum disk, which is used only while cluster.conf has one.
	EpochStore EpochStore
	// SetOutdated tells the quorum device whether this node waits for newer state. It does not block.
	SetOutdated func(outdated bool)
	// Device returns the status of the quorum device, or nil if there is none. It may be nil.
	Device func(ctx context.Context) *cluster.QuorumDevice
	// Keyring keeps a new key for the ring; nil: there is none.
	Keyring Keyring
	// FenceRunner runs fence agents for fence_node and fence_check; nil: they are refused.
	FenceRunner FenceRunner
	// Examine looks for what is wrong with this host, in a process of its own; nil:
	// it is refused.
	Examine func(ctx context.Context) (cluster.Examination, error)
	// Prober checks whether this node can run its VMs; nil: it finds no problems.
	Prober health.Prober
	// HostTargets are the needs of the whole node that Prober probes.
	HostTargets []readiness.Target
	// Sizer measures this node and its VMs; nil: their sizes stay unknown.
	Sizer Sizer
	// Observer measures the load and takes screenshots; nil: both are refused.
	Observer Observer
	// Override opens the pipe of fence_ack_manual (OpenPipe); nil: there is none.
	Override func(path string) (Pipe, error)
	Log      *slog.Logger
}

// Daemon is one node's cmand, between the drivers. It serves package wire's
// Backend.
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
	observer

	o         Options
	executor  Executor
	since     time.Time
	leave     chan bool // receives the request to leave; true if the host is shutting down
	leaveOnce sync.Once

	// These are the loop's alone: others ask it (runOnLoop, query).

	cancels       map[*local.Task]context.CancelCauseFunc // of what is under way
	reconfiguring series                                  // calls of Options.Reconfigure, which wait for no disk
	entered       joinTimes
	lastView      time.Time             // when the membership last changed
	device        *cluster.QuorumDevice // nil: none
	late          lag
	decisions     int                          // on messages of the ring
	deciding      time.Duration                // what they took
	watchers      map[chan struct{}]bool       // notified when something has changed
	migrations    map[string]cluster.Migration // under way, by service
	shown         *wire.Event                  // what the watchers saw last
	stale         bool                         // shown is out of date

	resized    chan struct{} // holds one when sizes may have changed
	protection protectionCache
	history    *history

	files sync.WaitGroup // what writes files, or tells others of a configuration; a disk may hang
}

type reply = rgmanager.Reply

// New returns a daemon that starts from the text of cluster.conf.
func New(o Options, config string) *Daemon {
	self := o.Channel.Local()
	past, recorded := readRecord(o)
	var older string
	codec := replica.NewSmallCodec()
	o.Self.Node, o.Self.Unclean = self, past.Unclean(o.Self.Host)
	if o.Self.Epochs, older = past.Claim(codec.Conf(config)); older != "" {
		o.Log.Warn(older)
	}
	o.Self.Intent = readIntent(o, codec.Conf(config))
	o.Self.InForce = past.InForce(codec.Conf(config))
	if past.Latest() > 0 {
		o.Log.Info("last quorate membership of this node", "cluster", past.Cluster, "epoch", past.Epoch, "version", past.Version, "members", past.Members)
	}
	l := &link{self: self, boot: o.Self.Boot, log: o.Log, asks: make(chan func() []local.Effect), stopped: make(chan struct{}), outbox: make(chan []byte),
		replies: map[string]chan reply{}, asked: map[string]awaited{}}
	d := &Daemon{
		link: l, o: o, since: time.Now(), leave: make(chan bool, 1), resized: make(chan struct{}, 1), entered: joinTimes{},
		cancels: map[*local.Task]context.CancelCauseFunc{}, watchers: map[chan struct{}]bool{}, migrations: map[string]cluster.Migration{},
	}
	d.keyRotation = keyRotation{link: l, keyring: o.Keyring, act: d.Act, status: d.Status}
	d.voting = voting{link: l, quorum: o.Quorum, counting: make(chan struct{}, 1), leaving: map[cluster.NodeID]*departing{}}
	d.fenceCommands = fenceCommands{link: l, runner: o.FenceRunner}
	d.configHistory = configHistory{link: l, o: &o}
	d.recordSyncer = recordSyncer{link: l, executor: &d.executor, redefined: d.RecheckVM, definitions: &definitions{filepath.Join(o.StateDir, "definitions"), o.Log.Warn}}
	d.observer = observer{link: l, host: o.Observer}
	d.examiner = examiner{healthChecks: &d.healthChecks, examineHost: o.Examine}
	d.healthChecks = healthChecks{link: l, monitor: health.New(health.Options{
		Node: self, Cluster: &d.healthChecks, Fencing: &d.fenceCommands, Prober: o.Prober, HostTargets: o.HostTargets, Log: o.Log})}
	d.executor = Executor{vmLead: vmLead, Health: d.monitor, Fencer: o.Fencer, Network: o.Ring, EpochStore: o.EpochStore, Hypervisor: o.Hypervisor, Services: o.Services, Kept: d.definitions.of, Log: o.Log.Info, Warn: o.Log.Warn}
	d.stateFiles = stateFiles{o: &o, storeDiskEpoch: d.executor.StoreDiskEpoch, record: past, recorded: recorded, writing: make(chan struct{}, 1), recording: make(chan struct{}, 1)}
	d.openRecords(&o)
	d.core = local.NewCore(o.Self, config, codec, time.Now())
	d.history = openHistory(filepath.Join(o.StateDir, "history"), d.conf().Secrets, o.Log)
	if o.Sizer != nil {
		d.executor.meter = &meter{Sizer: o.Sizer}
	}
	return d
}

// RecheckVM schedules a check and a measurement of a VM, such as vm:web, whose definition has
// changed on this node. It does not block, and any goroutine may call it.
func (d *Daemon) RecheckVM(service string) {
	d.monitor.Recheck(service)
	d.remeasure()
}

// Leave asks the daemon to end in good order: its services are stopped, so
// that others start them, and then Run returns ErrLeft.
func (d *Daemon) Leave() { d.leaveOnce.Do(func() { d.leave <- false }) }

// Shutdown is Leave for a host that is shut down or rebooted: the services are
// dealt with as <rm shutdown_policy> says.
func (d *Daemon) Shutdown() { d.leaveOnce.Do(func() { d.leave <- true }) }

// Run works until ctx ends, the daemon has left, it could not leave in time
// (ErrOverdue), or the channel is lost. The error says which. When the channel is lost
// the services of this node are destroyed first: the others will take them over.
func (d *Daemon) Run(ctx context.Context) error {
	inner, cancel := context.WithCancel(ctx)
	d.executor.Progress = func(m cluster.Migration) { d.broadcastProgress(inner, m) }
	d.wg.Go(func() { d.sender(inner) })
	d.wg.Go(func() { d.watch(inner) })
	d.files.Go(func() { d.begun(inner) })
	d.files.Go(func() { d.history.keep(inner) })
	d.wg.Go(func() { d.feed(inner) })
	d.wg.Go(func() { d.watchRing(inner) })
	d.wg.Go(func() { d.mindKeys(inner) })
	d.wg.Go(func() { d.monitorDevice(inner) })
	d.wg.Go(func() { d.monitor.Run(inner) })
	d.wg.Go(func() { d.monitorSizes(inner) })
	if d.o.Storage != nil {
		d.files.Go(func() { d.o.Storage.Run(inner, d) })
	}
	if d.o.Override != nil {
		d.wg.Go(func() { d.override(inner, d.o.Override, d.Watch) })
	}
	d.keepConfig(&d.files)
	err := d.loop(inner)
	close(d.stopped)
	cancel()
	if !ends(&d.wg, tasksTime) { // nothing may start a machine after its end
		d.log.Error("local operations did not finish before the timeout", "for", tasksTime)
	}
	switch {
	case errors.Is(err, local.ErrLeft) || ctx.Err() != nil:
	case d.core.Disarmed():
		d.log.Error("cmand is exiting; services keep running because maintenance mode is on", "err", err)
	case errors.Is(err, local.ErrOverdue):
		d.stopServices(overdueTime)
	default:
		d.log.Error("this node cannot continue; stopping its services", "err", err)
		d.destroyAll()
	}
	ends(&d.files, filesTime)
	if errors.Is(err, local.ErrLeft) {
		d.left()
	}
	return err
}

const (
	// tasksTime is what the end of a daemon allows for what is under way.
	tasksTime = 10 * time.Second
	// overdueTime is what it allows for services when it was told to end, and their
	// stop has taken too long.
	overdueTime = 12 * time.Second
	// filesTime is what it allows for files that no life depends on.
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

// stopServices stops hard the services that run here, but no VMs.
func (d *Daemon) stopServices(limit time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	var wg sync.WaitGroup
	for _, name := range d.executor.services() {
		wg.Go(func() {
			if err := d.o.Services.Stop(ctx, name, true); err != nil {
				d.log.Error("cannot stop service", "service", name, "err", err)
			}
		})
	}
	wg.Wait()
}

// destroyAll ends every machine that the configuration lists, and every service
// that runs.
func (d *Daemon) destroyAll() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	var wg sync.WaitGroup
	wg.Go(func() { d.stopServices(time.Minute) })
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
