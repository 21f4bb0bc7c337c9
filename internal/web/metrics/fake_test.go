package metrics

import (
	"context"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"testing"

	"fangnetz/internal/api/server"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
)

// fake is a cmand with a fixed status.
type fake struct {
	wire.Backend
	mu     sync.Mutex
	status cluster.Status
	client *wire.Client
}

func start(t *testing.T) *fake {
	t.Helper()
	listener, err := server.Listen(filepath.Join(t.TempDir(), "s"))
	if err != nil {
		t.Fatal(err)
	}
	f := &fake{status: sample(), client: wire.New(listener.Addr().String())}
	server := &server.Server{Backend: f, Permissions: func(uint32, []uint32) wire.Permission { return wire.Inspect }}
	var served sync.WaitGroup
	served.Go(func() {
		if err := server.Serve(t.Context(), listener); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(served.Wait)
	return f
}

func (f *fake) Status(ctx context.Context) (cluster.Status, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.status, ctx.Err()
}

func (f *fake) Watch(ctx context.Context, emit func(wire.Event) error) error {
	st, err := f.Status(ctx)
	if err != nil {
		return err
	}
	if err := emit(wire.Event{Status: st, Migrations: []cluster.Migration{{Service: name("vm:web"), From: 1, To: 2,
		Progress: cluster.Progress{Total: 1 << 30, Processed: 1 << 29, Rate: 1 << 27}}}}); err != nil {
		return err
	}
	<-ctx.Done()
	return ctx.Err()
}

func (f *fake) Membership(ctx context.Context) (cluster.VoteTable, error) {
	return cluster.VoteTable{Local: 1, Expected: 3, Total: 2, Quorum: 2, Quorate: true, Nodes: []cluster.Voter{
		{Name: name("node1"), ID: 1, Online: true, Votes: 1, Joined: 1262304000, Addresses: []string{name("192.0.2.1")}},
		{Name: name("node2"), ID: 2, Votes: 1}, {Name: name("node3"), ID: 3, Online: true, Votes: 1, Links: []bool{true, false}}}}, nil
}

// name adds characters that a label must escape.
func name(s string) string { return s + `<b>"&'` }

func sample() cluster.Status {
	return cluster.Status{
		Cluster: cluster.Info{Name: name("alpha"), ConfigVersion: 7}, Local: 1, Quorate: true, ConfigReadable: true, Manager: cluster.Manager{Running: true},
		Members: []cluster.Member{
			{Name: name("node1"), ID: 1, Configured: true, Known: true, Online: true, Local: true, Manager: true},
			{Name: name("node2"), ID: 2, Configured: true, Known: true, Problem: name("unfencing"), Drained: true},
			{Name: name("node3"), ID: 3, Configured: true, Known: true, Online: true, Manager: true, Problem: name("unfencing")},
			{Name: name("/dev/sdb"), Online: true, QuorumDevice: true}},
		Reboot: &cluster.RebootPlan{State: cluster.PlanRunning, Nodes: []cluster.RebootNode{{ID: 2, Name: name("node2"), Step: cluster.RebootRebooting}}},
		Device: &cluster.QuorumDevice{Kind: cluster.DeviceDisk, Voting: true},
		Services: []cluster.Service{
			{Name: name("vm:web"), NoFailoverTarget: true, NotReady: []cluster.NotReady{{Node: 2}},
				State: cluster.Started, Owner: 1, Record: &cluster.RecordStatus{}, LastTransition: 1262304000},
			{Name: name("vm:db"), State: cluster.Failed, Incident: &cluster.Incident{Kind: cluster.IncidentFailed}, LastOwner: 2, Flags: cluster.Frozen, DuplicateOn: cluster.NodeIDs{1, 3}},
			{Name: "service:a", State: cluster.Disabled}},
		Fencing: []cluster.Fencing{{Node: 2, By: 1, Since: 1262304000, Attempts: 2, LastError: name("refused"),
			Tried: []cluster.Attempt{{Method: name("1"), Device: name("bmc2"), Agent: name("fence_x"), By: 1, At: 1262304000000, Error: name("refused")}}}},
	}
}

func found(text, pattern string) []string {
	var all []string
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		all = append(all, m[1])
	}
	slices.Sort(all)
	return slices.Compact(all)
}
