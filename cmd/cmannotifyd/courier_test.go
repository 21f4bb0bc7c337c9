package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/api/wire"
	cmand "fangnetz/internal/cmand/daemon"
	"fangnetz/internal/model/alarm"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/hardstop"
	"fangnetz/internal/testing/daemontest"
)

const threeNodes = `<cluster name="alpha" config_version="1"><clusternodes>%s</clusternodes>
<fencedevices><fencedevice name="bmc" agent="fence_x"/></fencedevices><rm><vm name="a"/><vm name="b"/><vm name="c"/></rm></cluster>`

// office is three real daemons, each with a courier whose script delivers to one list.
type office struct {
	*daemontest.Cluster
	t        *testing.T
	dir      string
	couriers map[cluster.NodeID]*courier
	broken   cluster.NodeIDs // the nodes on which the script fails
	absent   cluster.NodeIDs // the nodes without cmannotifyd
	mails    []event
	// report returns a node's protection report. It may be nil.
	report func(cluster.NodeID) *cluster.Protection
}

// powerSwitch is the fence device as fence_node uses it.
type powerSwitch struct {
	cmand.FenceRunner
	*daemontest.Cluster
}

func (p powerSwitch) Method(_ context.Context, _ *conf.Config, id cluster.NodeID, _ int, _ time.Duration) ([]cluster.Attempt, error) {
	p.World.Break(id, true) // the cluster's own fencing must not be faster
	p.PowerOff(id)
	return []cluster.Attempt{{Device: "bmc"}}, nil
}

func (p powerSwitch) Status(_ context.Context, _ *conf.Config, id cluster.NodeID, _ int) ([]cluster.DeviceState, error) {
	return []cluster.DeviceState{{Attempt: cluster.Attempt{Device: "bmc"}, On: p.Node(id) != nil}}, nil
}

func inOffice(t *testing.T, test func(o *office)) {
	synctest.Test(t, func(t *testing.T) {
		o := &office{Cluster: daemontest.New(t, 2), t: t, dir: t.TempDir(), couriers: map[cluster.NodeID]*courier{}}
		defer o.Close()
		write(t, o.dir+"/alert/mail", "#!/bin/sh\n# cmannotifyd: messages\n", 0o755)
		nodes := ""
		for i, vm := range []string{"a", "b", "c"} {
			nodes += fmt.Sprintf(`<clusternode name="node%d" nodeid="%[1]d"><fence><method name="m"><device name="bmc" port="%[1]d"/></method></fence></clusternode>`, i+1)
			o.World.Define(vm, 1)
		}
		o.Adjust = func(_ cluster.NodeID, options *cmand.Options) { options.FenceRunner = powerSwitch{Cluster: o.Cluster} }
		o.Write(fmt.Sprintf(threeNodes, nodes), 1, 2, 3)
		o.Start(1, 2, 3)
		o.expect(30 * time.Second)
		test(o)
	})
}

func (o *office) courier(id cluster.NodeID) *courier {
	if o.couriers[id] == nil {
		d := &daemon{dirs: scriptDirs{alert: o.dir + "/alert"}, log: slog.New(slog.DiscardHandler), outboxFile: o.dir + "/outbox" + id.String()}
		o.couriers[id] = d.newCourier(nil)
		o.couriers[id].run = func(_ context.Context, _ script, ev event) error {
			if o.broken.Has(id) {
				return errors.New("no relay")
			}
			o.mails = append(o.mails, ev)
			return nil
		}
	}
	return o.couriers[id]
}

// expect lets time pass, and checks that each mail of that time has the lines of one text.
func (o *office) expect(d time.Duration, want ...string) {
	o.t.Helper()
	const step = 5 * time.Second
	for o.mails = nil; d > 0; d -= step {
		o.Pass(step)
		for _, id := range (cluster.NodeIDs{1, 2, 3}) {
			if o.Node(id) == nil || o.absent.Has(id) {
				delete(o.couriers, id)
				continue
			}
			c := o.courier(id)
			st, _ := o.Node(id).Status(o.t.Context())
			c.cmand = o.Node(id)
			facts := alarm.Facts{Status: st}
			if o.report != nil {
				facts.Report = o.report(id)
			}
			c.observe(facts, time.Now())
			c.round(o.t.Context())
		}
	}
	matches := func(ev event, text string) bool {
		lacks := slices.ContainsFunc(strings.Split(text, "\n"), func(line string) bool { return !strings.Contains(ev.text, line) })
		return !lacks && ev.environment["CLUSTER"] == "alpha" && ev.environment["TIME"] != ""
	}
	if !slices.EqualFunc(o.mails, want, matches) {
		o.t.Fatalf("the mails are %+v; want %q", o.mails, want)
	}
}

func (o *office) owner(vm string) cluster.NodeID { return o.Service(1, "vm:"+vm).Owner }

func TestHostFailureIsOneMail(t *testing.T) {
	inOffice(t, func(o *office) {
		id := o.owner("a")
		o.PowerOff(id)
		o.expect(4*time.Minute, fmt.Sprintf("vm:a was switched off hard\nnode%d failed at\nthrough bmc\nRestarted on\nis still offline", id))
		clear(o.couriers)
		o.Start(id)
		o.expect(2*time.Minute, fmt.Sprintf("resolved - node%d is offline", id))
	})
}

// fence requests the fencing of a node from the next one.
func (o *office) fence(id cluster.NodeID, requester wire.FenceRequester) {
	o.t.Helper()
	q := wire.FenceRequest{Node: "node" + id.String(), Action: wire.FenceOff, Requester: requester}
	if answer, err := o.Node(id%3+1).Fence(o.t.Context(), q); err != nil || !answer.Reported {
		o.t.Fatalf("Fence(%+v) = %+v, %v; want a success that the cluster accepts", q, answer, err)
	}
}

func TestRequestedFencingIsOneMail(t *testing.T) {
	for requester, named := range map[wire.FenceRequester]string{"": "unknown@node", wire.FencePeerHandler: "DRBD's fence-peer handler as unknown@node"} {
		inOffice(t, func(o *office) {
			id := o.owner("a")
			o.fence(id, requester)
			o.expect(4*time.Minute, fmt.Sprintf("vm:a was switched off hard\nnode%d was fenced at\non the request of %s\nRestarted on\nis still offline", id, named))
			past, _ := o.Node(id%3+1).History(t.Context(), "")
			if !slices.ContainsFunc(past, func(e cluster.Entry) bool {
				return strings.HasPrefix(e.By, named) && e.Fencing().Kind == cluster.FencedOnRequest
			}) {
				t.Errorf("the history is %+v; want an external fencing by %s", past, named)
			}
			o.Start(id)
			o.expect(2*time.Minute, "resolved - ")

			o.fence(id, requester) // it has no guest now
			o.expect(time.Minute)
			o.Start(id)
			o.expect(2 * time.Minute)
		})
	}
}

func TestFenceNodeAfterAFailureIsMailed(t *testing.T) {
	inOffice(t, func(o *office) {
		id := o.owner("a")
		o.World.Break(id, true)
		o.PowerOff(id)
		o.expect(90*time.Second, "vm:a")
		o.fence(id, "")
		o.expect(25*time.Second, "vm:a was switched off hard\non the request of\nIt had been unreachable since")
	})
}

func TestPowerFailureIsOneMail(t *testing.T) {
	inOffice(t, func(o *office) {
		o.absent = cluster.NodeIDs{1} // the mail does not depend on the lowest ID
		for _, id := range (cluster.NodeIDs{1, 2, 3}) {
			o.PowerOff(id)
		}
		o.Start(2)
		o.expect(time.Minute)
		o.Start(1, 3)
		o.expect(time.Minute, "vm:a, vm:b, vm:c were switched off hard\nnode1, node2, node3 went down without a shutdown\nRestarted on")
		o.absent = nil
		for _, id := range (cluster.NodeIDs{1, 2, 3}) {
			o.Kill(id)
			o.Start(id)
			clear(o.couriers)
			o.expect(20 * time.Second)
		}
	})
}

func TestFailedDeliveryIsRepeated(t *testing.T) {
	inOffice(t, func(o *office) {
		o.broken = cluster.NodeIDs{1, 2, 3}
		o.World.Kill("a")
		o.Node(3).Leave()
		<-o.Node(3).Ended()
		o.PowerOff(3)
		o.expect(3 * time.Minute)
		o.Start(3)
		o.expect(time.Minute)
		clear(o.couriers)
		o.broken = cluster.NodeIDs{1, 3}
		o.expect(time.Minute, "node3 is offline", "resolved - node3 is offline", "vm:a was switched off hard\nthe QEMU process died")
		o.broken = nil
		o.expect(2 * time.Minute)
	})
}

func TestDrainedNodeMayStayAway(t *testing.T) {
	inOffice(t, func(o *office) {
		if got, err := o.Node(1).Act(o.t.Context(), wire.Action{Verb: cluster.Drain, Target: 3}); err != nil || got.Result != cluster.Success {
			o.t.Fatalf("drain: %+v, %v", got, err)
		}
		o.Node(3).Leave()
		<-o.Node(3).Ended()
		o.PowerOff(3)
		o.expect(3 * time.Minute)
		o.Start(3)
		o.expect(time.Minute)
	})
}

func TestCrashLoopIsCollected(t *testing.T) {
	inOffice(t, func(o *office) {
		write(o.t, o.dir+"/alert/mail", "#!/bin/sh\n", 0o755) // it gets no alarm about the loop
		for range loopStops {
			o.World.Kill("a")
			o.expect(2*time.Minute, "vm:a was switched off hard")
		}
		o.World.Kill("a")
		o.expect(2 * time.Minute)
		o.World.Kill("b")
		o.expect(time.Minute, "vm:a, vm:b were switched off hard")
	})
}

func TestNewCauseEndsTheCollection(t *testing.T) {
	stop := func(kind hardstop.Kind) []hardstop.Stop {
		return []hardstop.Stop{{Service: "vm:a", Cause: hardstop.Cause{Kind: kind}}}
	}
	told := slices.Repeat(stop(hardstop.Died), loopStops)
	if !loops(stop(hardstop.Died), told) || loops(stop(hardstop.Destroyed), told) {
		t.Error("only a further crash should be collected")
	}
}

func TestOtherScriptsAreNotRepeated(t *testing.T) {
	inOffice(t, func(o *office) {
		write(o.t, o.dir+"/alert/mail", "#!/bin/sh\n", 0o755)
		o.broken = cluster.NodeIDs{1, 2, 3}
		o.World.Kill("a")
		o.expect(time.Minute)
		o.broken = nil
		o.World.Kill("b")
		o.expect(time.Minute, "vm:b was switched off hard")
	})
}

func TestDamagedOutbox(t *testing.T) {
	path := t.TempDir() + "/outbox"
	for _, text := range []string{"", "{", `{"format":2}`, `{"format":1,"queue":[null]}`, `{"format":1,"open":[{"severity":9}]}`} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := readOutbox(path); err == nil || got.Format != outboxFormat || len(got.Queue)+len(got.Open) > 0 {
			t.Errorf("readOutbox(%q) = %+v, %v; want an empty one and an error", text, got, err)
		}
	}
}
