package daemon

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/core/local"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// scriptedLibvirtd runs one VM, and needs some time to destroy it.
type scriptedLibvirtd struct {
	Hypervisor
	delay              time.Duration
	stopped, destroyed atomic.Bool
}

func (l *scriptedLibvirtd) List(context.Context) ([]cluster.VM, error) {
	return []cluster.VM{{Name: "vm1", Running: !l.destroyed.Load()}}, nil
}

func (l *scriptedLibvirtd) Destroy(context.Context, string) error {
	if time.Sleep(l.delay); l.stopped.Load() {
		return errors.New("libvirtd is not running")
	}
	l.destroyed.Store(true)
	return nil
}

// libvirtdService stops that libvirtd.
type libvirtdService struct {
	Services
	libvirtd *scriptedLibvirtd
}

func (s libvirtdService) Stop(context.Context, string, bool) error {
	s.libvirtd.stopped.Store(true)
	return nil
}

func TestVMsAreDestroyedBeforeServicesStop(t *testing.T) {
	config := &conf.Config{InquorateTimeout: time.Minute, Services: []conf.Service{{Type: "service", Name: "libvirtd"}, {Type: "vm", Name: "vm1", VM: &conf.VM{}}}}
	for name, tt := range map[string]struct {
		delay, stopAfter    time.Duration
		isolated, destroyed bool
	}{
		"quorum is lost":    {950 * time.Millisecond, time.Second, false, true},
		"the destroy hangs": {time.Hour, vmLead + 100*time.Millisecond, false, false},
		"corosync hangs":    {time.Hour, 0, true, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := &scriptedLibvirtd{delay: tt.delay}
			x := Executor{Hypervisor: l, Services: libvirtdService{libvirtd: l}, vmLead: vmLead}
			stop := func(service string) {
				x.Execute(t.Context(), &local.Task{Action: rgmanager.Stop{Service: service, Hard: true}, Conf: config, Isolated: tt.isolated})
			}
			var vm sync.WaitGroup
			began := time.Now()
			vm.Go(func() { stop("vm:vm1") })
			stop("service:libvirtd")
			took := time.Since(began)
			if vm.Wait(); took > tt.stopAfter || !l.stopped.Load() || l.destroyed.Load() != tt.destroyed {
				t.Errorf("%s: the service stopped after %v, VM destroyed: %v; want at most %v, %v", name, took, l.destroyed.Load(), tt.stopAfter, tt.destroyed)
			}
		})
	}
}
