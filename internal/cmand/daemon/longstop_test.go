package daemon_test

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/admin/simhost"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/core/local"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/wait"
	"fangnetz/internal/testing/daemontest"
)

const updateTime = 20 * time.Minute

// updating is a hypervisor whose guest "a" writes for updateTime before it powers off.
type updating struct {
	simhost.Hypervisor
	destroyed func(ctx context.Context, service string, cause error)
}

func (h updating) Stop(ctx context.Context, svc conf.Service) error {
	mayWait, began := cluster.OrdersOf(ctx).MayWait, time.Now()
	for deadline := began.Add(svc.VM.StopTimeout); svc.Name == "a" && time.Since(began) < updateTime; {
		if time.Now().After(deadline) {
			h.destroyed(ctx, svc.FullName(), errors.New("the guest did not shut down"))
			break
		}
		if mayWait != nil && mayWait() {
			deadline = time.Now().Add(svc.VM.StopTimeout)
		}
		if err := wait.Sleep(ctx, time.Second); err != nil {
			return err
		}
	}
	return h.Hypervisor.Stop(ctx, svc)
}

func TestLongStop(t *testing.T) {
	const (
		later   = 5 * time.Minute // when the event strikes
		bounded = later + 2*time.Minute
	)
	disable := wire.Action{Verb: cluster.Disable, Service: "vm:a"}
	for name, c := range map[string]struct {
		attributes string // the end of the element of vm:a
		action     wire.Action
		from       cluster.NodeID // the requesting node; 0 means the second
		event      func(*daemontest.Cluster)
		adds       bool // whether a VM is added meanwhile
		ends       time.Duration
		destroys   bool // whether the answer must say so
	}{
		"disable":          {action: disable, ends: updateTime},
		"restart":          {action: wire.Action{Verb: cluster.Restart, Service: "vm:a"}, ends: updateTime},
		"relocate":         {action: wire.Action{Verb: cluster.Relocate, Service: "vm:a"}, ends: updateTime},
		"drain":            {attributes: `><ip address="10.0.0.1"/>`, action: wire.Action{Verb: cluster.Drain, Target: 1}, ends: updateTime},
		"explicit timeout": {attributes: `><action name="stop" timeout="120"/>`, action: disable, ends: 2 * time.Minute, destroys: true},
		"host shutdown":    {action: disable, event: func(c *daemontest.Cluster) { c.Node(1).Shutdown() }, ends: bounded, destroys: true},
		"another host":     {action: disable, event: func(c *daemontest.Cluster) { c.Node(3).Shutdown() }, ends: updateTime},
		"planned loss of quorum": {action: disable, from: 1, ends: bounded, destroys: true, event: func(c *daemontest.Cluster) {
			c.Node(2).Shutdown()
			c.Node(3).Shutdown()
		}},
		"a VM is added":         {action: disable, ends: updateTime, adds: true},
		"loss of quorum":        {action: disable, event: func(c *daemontest.Cluster) { c.Net.Part(map[cluster.NodeID]int{1: 1}) }, ends: later},
		"recovery lacks a slot": {action: disable, event: func(c *daemontest.Cluster) { c.World.Kill("b") }, ends: bounded, destroys: true},
		"force-off": {action: disable, ends: later, event: func(c *daemontest.Cluster) {
			c.Node(2).Act(context.Background(), wire.Action{Verb: cluster.ForceOff, Service: "vm:a"})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cl := startUpdating(t, c.attributes)
				defer cl.Close()
				owner := cl.Node(1)
				began, answered := time.Now(), make(chan wire.Answer, 1)
				go func() {
					answer, _ := cl.Node(cmp.Or(c.from, 2)).Act(t.Context(), c.action)
					answered <- answer
				}()
				if c.adds {
					cl.Pass(time.Minute)
					addsVM(t, cl)
				}
				if c.event != nil {
					cl.Pass(later)
					c.event(cl)
				}
				cl.Pass(c.ends - 5*time.Second - time.Since(began))
				on, starts := cl.World.Running("a")
				if c.ends != later && (!on.Has(1) || len(answered) > 0) {
					t.Fatalf("the stop has ended before %v", c.ends)
				}
				cl.Pass(time.Minute)
				if on, now := cl.World.Running("a"); on.Has(1) && now == starts {
					t.Fatalf("the guest still runs after %v", time.Since(began))
				}
				if a := <-answered; c.ends != later && (a.Destroyed != c.destroys || strings.Contains(a.Problem, "vm:a was destroyed") != c.destroys) {
					t.Errorf("the answer is %+v; want a destroyed guest: %v", a, c.destroys)
				}
				select {
				case <-owner.Ended():
					if err := owner.Err; errors.Is(err, local.ErrOverdue) {
						t.Errorf("node1 has ended with %v", err)
					}
				default:
				}
			})
		})
	}
}

// followIncident watches the status of a node. The returned function gives the latest incident of vm:a.
func followIncident(t *testing.T, n *daemontest.Node) func() string {
	var latest atomic.Value
	latest.Store("")
	go n.Watch(t.Context(), func(ev wire.Event) error {
		text := ""
		if i := ev.Status.Service("vm:a").Incident; i != nil {
			text = i.Describe("vm:a")
		}
		latest.Store(text)
		return nil
	})
	return func() string { return latest.Load().(string) }
}

func TestLongStopIsExplained(t *testing.T) {
	for _, verb := range []cluster.Verb{cluster.Disable, cluster.Stop, cluster.Restart, cluster.Relocate} {
		t.Run(string(verb), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startUpdating(t, "")
				defer c.Close()
				incidents := []func() string{followIncident(t, c.Node(1)), followIncident(t, c.Node(3))}
				want := func(when, text string) {
					t.Helper()
					for _, incident := range incidents {
						if got := incident(); got != text {
							t.Errorf("%s, the incident is %q; want %q", when, got, text)
						}
					}
				}
				limit := cluster.Clock(time.Now().Add(30 * time.Minute).Unix())
				go c.Node(2).Act(t.Context(), wire.Action{Verb: verb, Service: "vm:a"})
				c.Pass(2 * time.Minute)
				want("within the timeout", "")
				c.Pass(20 * time.Second)
				want("after the timeout", "vm:a is stopping: the guest has not shut down within 120 s; the stop waits while the guest writes to its disks, "+
					"at most until about "+limit+"; clusvcadm --force-off vm:a ends the wait, but switches the guest off hard and disables it")
				act(t, c, 3, wire.Action{Verb: cluster.ForceOff, Service: "vm:a"}, cluster.Success)
				c.Pass(time.Second)
				want("after the power-off", "")
			})
		})
	}
}

// addsVM adds a VM to cluster.conf, and requires that it starts.
func addsVM(t *testing.T, c *daemontest.Cluster) {
	c.World.Define("c", 1)
	text := strings.NewReplacer(`config_version="1"`, `config_version="2"`, "</rm>", `<vm name="c"/></rm>`).Replace(updatingConfig(">"))
	a, err := c.Node(2).Update(t.Context(), "", "cluster.conf", []byte(text))
	c.Pass(time.Minute)
	if on, _ := c.World.Running("c"); len(on) != 1 {
		t.Errorf("after the update (%+v, %v), the added VM runs on %v; want one node", a, err, on)
	}
}

func updatingConfig(attributes string) string {
	text := config(3, 1, `<failoverdomains><failoverdomain name="d"><failoverdomainnode name="node1"/></failoverdomain></failoverdomains>`+
		`<vm name="a" domain="d"`+attributes+`</vm><vm name="b" domain="d"/>`)
	return strings.Replace(text, "<rm>", `<rm max_stops="1">`, 1)
}

// startUpdating returns three nodes that stop one service at a time. The first runs vm:a and vm:b.
func startUpdating(t *testing.T, attributes string) *daemontest.Cluster {
	c := daemontest.New(t, 2)
	c.Adjust = func(id cluster.NodeID, o *daemon.Options) {
		o.Hypervisor = updating{o.Hypervisor.(simhost.Hypervisor), func(ctx context.Context, service string, cause error) {
			c.Node(id).ReportPowerOff(ctx, service, cause)
		}}
	}
	if attributes == "" {
		attributes = ">"
	}
	c.World.Define("a", 1)
	c.World.Define("b", 1)
	c.Write(updatingConfig(attributes), 1, 2, 3)
	c.Start(1, 2, 3)
	c.Pass(30 * time.Second)
	return c
}
