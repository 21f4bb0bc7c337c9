package daemon

import (
	"context"
	"errors"
	"testing"

	"fangnetz/internal/core/local"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// namedLibvirtd has no List. It runs the VM "on", and does not answer for "hung".
type namedLibvirtd struct{ Hypervisor }

func (namedLibvirtd) VM(_ context.Context, name string) (cluster.VM, bool, error) {
	if name == "hung" {
		return cluster.VM{}, false, errors.New("no answer")
	}
	return cluster.VM{Name: name, Running: name == "on"}, name == "on", nil
}

func TestSmallSearchAsksByName(t *testing.T) {
	var c conf.Config
	var a rgmanager.Find
	for _, name := range []string{"on", "hung", "absent"} {
		c.Services = append(c.Services, conf.Service{Type: "vm", Name: name, VM: &conf.VM{}})
		a.Services = append(a.Services, rgmanager.FindQuery{Service: "vm:" + name})
	}
	x := Executor{Hypervisor: namedLibvirtd{}, Services: noServices{}}
	found := x.Execute(t.Context(), &local.Task{Action: a, Conf: &c}).(rgmanager.Found)
	for i, want := range []rgmanager.FindResult{{Running: true}, {Error: "no answer"}, {}} {
		if got := found.Services[i]; got.Running != want.Running || got.Error != want.Error {
			t.Errorf("%s: %+v; want %+v", a.Services[i].Service, got, want)
		}
	}
}

func (namedLibvirtd) Emigrated(context.Context, string) bool { return false }

// noServices runs no <service>.
type noServices struct{ Services }

func (noServices) Running() []string { return nil }
