package daemon

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// scriptedMigration reports its readings, four a second.
type scriptedMigration struct {
	Hypervisor
	readings []cluster.Progress
}

func (s scriptedMigration) Migrate(_ context.Context, _ conf.Service, _ string, progress func(cluster.Progress)) (bool, error) {
	for _, p := range s.readings {
		progress(p)
		time.Sleep(250 * time.Millisecond)
	}
	return false, nil
}

func TestOnlyNewProgressIsMulticast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		end := cluster.Progress{Processed: 4}
		var sent []cluster.Progress
		x := Executor{
			Hypervisor: scriptedMigration{readings: []cluster.Progress{{}, {}, {}, {}, {Remaining: 3}, {Remaining: 2}, {Remaining: 1}, end, end}},
			Progress:   func(m cluster.Migration) { sent = append(sent, m.Progress) },
			Log:        func(string, ...any) {},
			Health:     healthy{},
		}
		c := &conf.Config{Nodes: []conf.Node{{ID: 2}}, Services: []conf.Service{{Type: "vm", Name: "web", VM: &conf.VM{}}}}
		x.migrate(t.Context(), rgmanager.Migrate{Service: "vm:web", On: 1, To: 2}, c)
		if want := []cluster.Progress{{}, {Remaining: 3}, {Remaining: 1}, end}; !slices.Equal(sent, want) {
			t.Errorf("sent %+v; want %+v", sent, want)
		}
	})
}

// healthy finds no storage that hangs.
type healthy struct{ Health }

func (healthy) Gate(context.Context, string) *cluster.Problem { return nil }
