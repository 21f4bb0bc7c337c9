// Package alarmtest has a cluster for each alarm code. The tests of all five channels run this one table.
package alarmtest

import (
	"context"
	"errors"
	"testing"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/alarm"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/wiretest"
)

// Healthy returns a pair with a witness and one protected VM.
func Healthy() alarm.Facts {
	st := cluster.Status{Cluster: cluster.Info{Name: "pair"}, Quorate: true, Local: 1,
		Services: []cluster.Service{{Name: "vm:a", State: cluster.Started, Owner: 1, Record: &cluster.RecordStatus{}}},
		Device:   &cluster.QuorumDevice{Kind: cluster.DeviceDisk, Name: "/w", Voting: true, Disk: &cluster.DiskStatus{Visible: cluster.NodeIDs{1, 2}}}}
	for i, name := range []string{"n1", "n2"} {
		st.Members = append(st.Members, cluster.Member{Name: name, ID: cluster.NodeID(i + 1), Local: i == 0,
			Configured: true, Online: true, Manager: true, Capacity: &cluster.Capacity{Usable: 1024}})
	}
	return alarm.Facts{Status: st, Report: &cluster.Protection{Services: 1}}
}

// pair names the parts of Healthy that the faults change.
type pair struct {
	*alarm.Facts
	st   *cluster.Status
	vm   *cluster.Service
	peer *cluster.Member
}

func (p pair) risk(kind cluster.RiskKind) {
	p.Report.Risks = []cluster.Risk{{Node: "n1", Kind: kind, Services: []string{"vm:a"}, Cause: "a cause"}}
}

func incident(kind cluster.IncidentKind, state cluster.State) func(pair) {
	return func(p pair) { p.vm.State, p.vm.Incident = state, &cluster.Incident{Kind: kind, Cause: "a cause"} }
}

func defect(kind cluster.DefectKind, risks ...cluster.RiskKind) func(pair) {
	return func(p pair) {
		p.Report.Defects = []cluster.Defect{{Node: "n1", Kind: kind, Text: "n1 has a defect"}}
		for _, r := range risks {
			p.risk(r)
		}
	}
}

// faults gives the pair each fault with its usual consequences, which must not be reported separately.
var faults = map[alarm.Code]func(pair){
	alarm.CmandDown:     func(p pair) { p.NoStatus = "it is stopping" },
	alarm.NoMessages:    func(p pair) { p.st.Manager.ServiceRefusal = cluster.TryAgain },
	alarm.NoQuorum:      func(p pair) { p.st.Quorate, p.peer.Manager = false, false },
	alarm.NoReport:      func(p pair) { p.Report, p.NoReport = nil, "it is busy" },
	alarm.NodeOffline:   func(p pair) { p.peer.Online, p.peer.Manager = false, false; p.risk(cluster.RiskQuorum) },
	alarm.NodeUnusable:  func(p pair) { p.peer.Problem = "libvirtd hangs"; p.risk(cluster.RiskPlacement) },
	alarm.NodeNotMember: func(p pair) { p.peer.Manager = false; p.risk(cluster.RiskPlacement) },
	alarm.FencingFailed: func(p pair) {
		p.st.Fencing = []cluster.Fencing{{Node: 2, Attempts: 1, LastError: "no route"}}
	},
	alarm.Duplicate: func(p pair) { p.vm.DuplicateOn = cluster.NodeIDs{1, 2} },
	alarm.ConfigOlder: func(p pair) {
		p.peer.OlderConfig = cluster.OlderConfig{File: "/etc/cluster/cluster.conf", Version: 1, Newer: 2, Copy: "/var/lib/cmand/config/2.conf"}
	},
	alarm.BootConflict:    func(p pair) { p.peer.BootConflicts = cluster.BootConflicts{"corosync", "pacemaker"} },
	alarm.DataDamaged:     func(p pair) { p.peer.Damage = []cluster.Damage{{Service: "vm:a", Text: "a cause"}} },
	alarm.ServiceDown:     incident(cluster.IncidentDown, cluster.Stopped),
	alarm.ServiceBlocked:  incident(cluster.IncidentBlocked, cluster.Stopped),
	alarm.ServiceFailed:   incident(cluster.IncidentFailed, cluster.Failed),
	alarm.ServiceImpaired: incident(cluster.IncidentImpaired, cluster.Started),
	alarm.ServiceDegraded: incident(cluster.IncidentDegraded, cluster.Started),
	alarm.ServiceStopping: incident(cluster.IncidentStopping, cluster.Stopping),
	alarm.GuestNotReady:   func(p pair) { p.vm.Unready, p.vm.Agent = true, cluster.AgentDisconnected },
	alarm.GuestAgent:      func(p pair) { p.vm.Unready, p.vm.Agent = true, cluster.AgentNoChannel },
	alarm.GuestUnmanaged:  func(p pair) { p.peer.Capacity.Unmanaged = []cluster.Guest{{Name: "x", Running: true}} },
	alarm.GuestDisabled:   func(p pair) { p.vm.State, p.Report.RunningDisabled = cluster.Disabled, []string{"vm:a"} },
	alarm.RecordBehind:    func(p pair) { p.vm.Record.Behind = cluster.NodeIDs{2} },
	alarm.BackupFailed:    func(p pair) { p.vm.Backup.Failure = "on n1: a cause" },
	alarm.RebootStopped: func(p pair) {
		p.st.Reboot = &cluster.RebootPlan{State: cluster.PlanStopped, Nodes: []cluster.RebootNode{{ID: 2, Name: "n2", Step: cluster.RebootChecking}},
			Incident: &cluster.Incident{Kind: cluster.IncidentStopped, Cause: "a hook has failed"}}
	},
	alarm.Maintenance:     func(p pair) { p.st.Manager.Maintenance = cluster.InMaintenance; p.risk(cluster.RiskSuspended) },
	alarm.Locked:          func(p pair) { p.st.Manager.Locked = true; p.risk(cluster.RiskSuspended) },
	alarm.DeviceOffline:   func(p pair) { p.st.Device.Voting = false; p.risk(cluster.RiskQuorum) },
	alarm.DeviceFault:     func(p pair) { p.st.Device.Problem = "it has been deleted" },
	alarm.FenceWiring:     defect(cluster.DefectWiring, cluster.RiskFencing),
	alarm.FenceDevice:     defect(cluster.DefectFenceDevice, cluster.RiskFencing),
	alarm.WatchdogMissing: defect(cluster.DefectWatchdog, cluster.RiskFencing),
	alarm.WatchdogTest:    defect(cluster.DefectWatchdogTest),
	alarm.MigrationPath:   defect(cluster.DefectMigration),
	alarm.StoragePath:     defect(cluster.DefectStoragePath),
	alarm.MirrorDegraded: func(p pair) {
		p.vm.Mirrors = append(p.vm.Mirrors, cluster.Mirror{Resource: "a", State: cluster.MirrorSyncing, GoodCopies: 1, Node: 1, Data: cluster.ReplicaCurrent, Percent: 40})
		p.risk(cluster.RiskPlacement)
	},
	alarm.MirrorStale: func(p pair) {
		p.vm.Mirrors = append(p.vm.Mirrors, cluster.Mirror{Resource: "b", State: cluster.MirrorDisconnected, Node: 1, Data: cluster.ReplicaOutdated})
	},
	alarm.MirrorSuspended: func(p pair) {
		p.vm.Mirrors = append(p.vm.Mirrors, cluster.Mirror{Resource: "c", State: cluster.MirrorDisconnected, Node: 1, Data: cluster.ReplicaDoubtful, SuspendedOn: 1})
	},
	alarm.Unprotected:     func(p pair) { p.risk(cluster.RiskMemory) },
	alarm.NodeFlapping:    func(p pair) { p.peer.Flapping = true },
	alarm.LinkDown:        func(p pair) { p.st.LinksDown = []cluster.Link{{Node: 2, Number: 1}} },
	alarm.ClockWrong:      func(p pair) { p.peer.ClockOffset = new(int64(9000)) },
	alarm.OutageInactive:  func(p pair) { p.st.OutageProblem = "n2 must join once" },
	alarm.HeuristicFails:  func(p pair) { p.st.Device.Disk.Heuristics = []cluster.HeuristicStatus{{Misses: 1}} },
	alarm.NoSharedStorage: func(p pair) { p.peer.Storage = &cluster.Storage{State: cluster.StorageUnavailable, Reason: "no DLM"} },
	alarm.Overcommitted:   func(p pair) { p.peer.Capacity.Allocated.Memory = 2048 },
	alarm.AntiAffinity: func(p pair) {
		p.st.Violations = []cluster.Violation{{Group: "dns", Node: 1, Services: []string{"vm:a", "vm:b"}}}
	},
}

// With returns the healthy pair with the faults of some codes.
func With(codes ...alarm.Code) alarm.Facts {
	f := Healthy()
	for _, code := range codes {
		faults[code](pair{&f, &f.Status, &f.Status.Services[0], &f.Status.Members[1]})
	}
	return f
}

// Each runs a subtest for every code, with a cluster that has that alarm and no other.
func Each(t *testing.T, check func(t *testing.T, f alarm.Facts, a alarm.Alarm)) {
	for _, kind := range alarm.Kinds {
		t.Run(string(kind.Code), func(t *testing.T) {
			if faults[kind.Code] == nil {
				t.Fatal("the table has no fault for this code")
			}
			f := With(kind.Code)
			all := alarm.List(f)
			if len(all) != 1 || all[0].Code != kind.Code {
				t.Fatalf("the alarms are %+v", all)
			}
			check(t, f, all[0])
		})
	}
}

// Serve answers with the facts on the socket that CMAND_SOCKET names.
func Serve(t *testing.T, f alarm.Facts) { wiretest.Serve(t, cmand{f: f}, false) }

type cmand struct {
	wire.Backend
	wire.Inspector
	f alarm.Facts
}

func (c cmand) Status(context.Context) (cluster.Status, error) {
	if c.f.NoStatus != "" {
		return cluster.Status{}, errors.New(c.f.NoStatus)
	}
	return c.f.Status, nil
}

func (c cmand) Protection(context.Context) (cluster.Protection, error) {
	if c.f.Report == nil {
		return cluster.Protection{}, errors.New(c.f.NoReport)
	}
	return *c.f.Report, nil
}

func (c cmand) Watch(_ context.Context, emit func(wire.Event) error) error {
	return emit(wire.Event{Status: c.f.Status})
}

func (c cmand) Membership(context.Context) (cluster.VoteTable, error) {
	peer := cluster.Voter{ID: 2, Name: "n2", Online: true, Links: []bool{true, len(c.f.Status.LinksDown) == 0}}
	return cluster.VoteTable{Local: 1, Quorate: c.f.Status.Quorate, Nodes: []cluster.Voter{peer}}, nil
}

func (c cmand) Counters(context.Context) (cluster.Counters, error) { return cluster.Counters{}, nil }

func (c cmand) History(context.Context, string) ([]cluster.Entry, error) { return nil, nil }

func (c cmand) ConfigHistory(context.Context) ([]wire.ConfigEntry, error) { return nil, nil }
