package daemontest

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"time"

	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/host/audit"
	"fangnetz/internal/host/damage"
	"fangnetz/internal/host/diskuse"
	"fangnetz/internal/host/drbd"
	"fangnetz/internal/host/fence"
	"fangnetz/internal/host/health"
	"fangnetz/internal/host/mirror"
	"fangnetz/internal/host/readiness"
	"fangnetz/internal/host/startguard"
	"fangnetz/internal/host/storage"
	"fangnetz/internal/host/watchdog"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/netlink"
)

// errInert is the answer of an inert driver that is asked to act or to measure.
var errInert = errors.New("the test has no such driver")

// inertOptions returns the required drivers that the World does not provide. They change nothing and find no problem.
// A test replaces those that it is about in Cluster.Adjust.
func inertOptions() daemon.Options {
	var i inert
	return daemon.Options{
		Quorum: i, EpochStore: i, Witness: i, FenceRunner: i, Inquirer: i, Audit: i, Prober: i,
		Sizer: i, CPUMeter: i, Observer: i, Persister: i, DiskMover: i, Rebooter: i,

		Reset:            func(string) {},
		StoreManagerStop: func(bool) error { return nil },
		Reconfigure:      func(context.Context, *conf.Config, int) error { return nil },
		Validate:         checkFile,
		Objections:       func(context.Context, *conf.Document) []string { return nil },
		SetOutdated:      func(bool) {},
		SetCutOff:        func(bool) {},
		SetRank:          func(cluster.SplitRank, uint64, bool) {},
		EndClaim:         func(context.Context, cluster.NodeID) bool { return false },
		Device:           func(context.Context) *cluster.QuorumDevice { return nil },
		WatchdogKills:    func() []watchdog.Kill { return nil },
		Blocks:           func(context.Context, string, bool) bool { return false },
		Examine:          func(context.Context) (cluster.Examination, error) { return cluster.Examination{}, errInert },
		Baseline:         func(context.Context, []cluster.Examination) []cluster.Finding { return nil },
		OpenDisplay:      func(context.Context, string) (cluster.Display, error) { return cluster.Display{}, errInert },
		DialPeer:         func(context.Context, *conf.VM, string) (net.Conn, error) { return nil, errInert },
		KeptLocks:        func(context.Context, string) error { return nil },
		Multipaths:       func(context.Context) ([]storage.Multipath, error) { return nil, nil },
		Links:            func() (netlink.Links, error) { return nil, errInert },
		HostUses:         func(bool, func(string) bool) map[string]diskuse.HostUse { return nil },
		ReadHookLog:      func() (string, error) { return "", errInert },
		Override:         func(string) (daemon.Pipe, error) { return nil, errInert },
		RemovePipe:       func(string) error { return nil },
	}
}

// addEmptyHost adds the drivers that are concrete types. They run their real code on a host that has neither DRBD nor
// DLM, and whose files are under root.
func addEmptyHost(o *daemon.Options, id cluster.NodeID, root string) {
	log := slog.New(slog.DiscardHandler)
	o.Damage, o.Logins = &damage.Reports{StateDir: root}, &fence.Logins{}
	o.StartGuard = &startguard.Guard{Root: root, RunDir: root, StateDir: root, Command: []string{"cmand"}}
	o.Mirrors = &mirror.Keeper{Self: id, Log: log, System: mirror.System{ // without a resource, a Keeper calls nothing else
		FilesStamp: func() string { return "" },
		Config:     func(context.Context) ([]drbd.Resource, error) { return nil, nil },
		Devices:    func(context.Context) ([]drbd.Device, error) { return nil, nil },
		Marks:      func() map[string]*drbd.Mark { return nil },
	}}
	supervisor, report := storage.New(storage.Options{Host: storage.Host{Root: root, System: inert{}}, RunDir: root,
		OnChange: func(storage.Service, bool) {}, Log: log}, &conf.Config{})
	o.Storage, o.Self.Storage = supervisor, &report
}

// checkFile is a daemon.Validator that does not look at the host.
func checkFile(_ context.Context, next, active *conf.Document, _ *cluster.Status, _ []cluster.Impact, _ bool) (findings, effects conf.Faults) {
	return next.Check().Since(active.Check()), next.Beside(active, nil)
}

// inert implements the interfaces of inertOptions.
type inert struct{}

// daemon.Quorum. Without corosync's votes, the daemon shows those of cluster.conf.

func (inert) Votes(context.Context) (cluster.Tally, error)        { return cluster.Tally{}, errInert }
func (inert) SetExpected(context.Context, int) error              { return errInert }
func (inert) SetVotes(context.Context, cluster.NodeID, int) error { return errInert }
func (inert) Kill(context.Context, cluster.NodeID) error          { return errInert }

// daemon.EpochStore and daemon.Witness

func (inert) Epoch(context.Context) (cluster.EpochStamp, error) {
	return cluster.EpochStamp{}, errInert
}
func (inert) StoreEpoch(context.Context, cluster.EpochStamp) error { return nil }
func (inert) RaiseSerial(int64)                                    {}
func (inert) SetQuorateIn(uint64)                                  {}
func (inert) Pulse(context.Context, cluster.NodeID) cluster.Pulse  { return cluster.Pulse{} }

func (inert) AwaitEnded(ctx context.Context, _ cluster.NodeID, _ time.Duration) error {
	<-ctx.Done()
	return ctx.Err()
}

// daemon.FenceRunner and daemon.Inquirer

func (inert) Method(context.Context, *conf.Config, cluster.NodeID, int, time.Duration) ([]cluster.Attempt, error) {
	return nil, errInert
}

func (inert) Unfence(context.Context, *conf.Config, cluster.NodeID) ([]cluster.Attempt, error) {
	return nil, errInert
}

// Status answers like agents that have no status action.
func (inert) Status(_ context.Context, c *conf.Config, node cluster.NodeID, method int) ([]cluster.DeviceState, error) {
	return slices.Repeat([]cluster.DeviceState{{NoStatus: true}}, len(c.NodeByID(node).Fence[method].Devices)), nil
}

func (inert) Ask(context.Context, *conf.Config, cluster.NodeID) rgmanager.Finding {
	return rgmanager.FindingNone
}

// daemon.AuditHost

func (inert) HostIdentity(context.Context) cluster.Identity            { return cluster.Identity{} }
func (inert) TryRoute(context.Context, audit.Route) error              { return nil }
func (inert) HostUUID(context.Context) (string, error)                 { return "", nil }
func (inert) MixedNetworks(context.Context, string, []string) []string { return nil }
func (inert) BootConflicts() cluster.BootConflicts                     { return nil }
func (inert) RunsGuests(context.Context) (bool, error)                 { return false, errInert }

func (inert) BMCIdentity(context.Context, conf.FenceDevice) (cluster.Identity, error) {
	return cluster.Identity{}, nil
}

func (inert) DescribeWatchdog(context.Context) (watchdog.Armed, error) {
	return watchdog.Armed{}, errInert
}

func (inert) ExpireWatchdog(context.Context, time.Duration) (watchdog.Armed, error) {
	return watchdog.Armed{}, errInert
}

// health.Prober

func (inert) Check(context.Context, readiness.Request) (readiness.Report, error) {
	return readiness.Report{}, nil
}

func (inert) Probe(context.Context, readiness.Target, time.Duration) (health.Result, error) {
	return health.Result{}, nil
}

// daemon.Sizer, daemon.CPUMeter and daemon.Observer

func (inert) HostSize() cluster.Size                             { return cluster.Size{} }
func (inert) Guests(context.Context) ([]cluster.Guest, error)    { return nil, errInert }
func (inert) CPUTimes(context.Context) (cluster.CPUTimes, error) { return cluster.CPUTimes{}, errInert }
func (inert) Usage(context.Context) (cluster.Usage, error)       { return cluster.Usage{}, errInert }
func (inert) Screenshot(context.Context, string) ([]byte, error) { return nil, errInert }

func (inert) Addresses(context.Context, string) (cluster.VMAddresses, error) {
	return cluster.VMAddresses{}, errInert
}

// daemon.Persister and daemon.DiskMover

func (inert) MakePersistent(context.Context, conf.Service) (bool, error) { return false, errInert }
func (inert) RemoveProbe(context.Context, string)                        {}
func (inert) DropBrokenCheckpoints(context.Context, string) string       { return "" }

func (inert) PlanDiskMove(_ context.Context, _ string, mv cluster.DiskMove) (_ cluster.DiskMove, probe, probeXML string, _ error) {
	return mv, "", "", errInert
}

// storage.System

func (inert) Installed(string) bool                              { return false }
func (inert) Run(context.Context, ...string) (string, error)     { return "", errInert }
func (inert) PID(string) int                                     { return 0 }
func (inert) Start(context.Context, []string, func() bool) error { return errInert }
func (inert) Stop(context.Context, string) error                 { return errInert }

// daemon.Rebooter

func (inert) Facts(context.Context) cluster.RebootFacts {
	return cluster.RebootFacts{Problem: errInert.Error()}
}
func (inert) RunHooks(context.Context, int64, time.Duration) error { return errInert }
func (inert) Reboot(context.Context, bool) error                   { return errInert }
func (inert) AwaitSync(context.Context) error                      { return errInert }
