package daemon_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/testing/daemontest"
)

// agents is a fake of all fence devices: what they say, by name. "hang" does
// not even listen to its context.
type agents struct {
	mu      sync.Mutex
	results map[string]string // ok, on, off, hang; anything else is an error
	under   map[string]int    // runs of a device under way
	twice   bool              // a device was asked twice at once
}

func (a *agents) run(device string) string {
	a.mu.Lock()
	a.twice = a.twice || a.under[device] > 0
	a.under[device]++
	output := a.results[device]
	a.mu.Unlock()
	if output == "hang" {
		time.Sleep(time.Hour)
	}
	time.Sleep(time.Second)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.under[device]--
	return output
}

func (a *agents) setResults(results map[string]string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.results = results
}

// runner is one node's way to the agents.
type runner struct{ *agents }

func (r runner) devices(devices []conf.Device, all bool) (tried []cluster.Attempt, err error) {
	for _, d := range devices {
		t := cluster.Attempt{Device: d.Name, Agent: "fence_x"}
		if output := r.run(d.Name); output != "ok" && output != "on" && output != "off" {
			t.Error = output
			err = errors.New(output)
		}
		tried = append(tried, t)
		if err != nil && !all {
			break
		}
	}
	return tried, err
}

func (r runner) Method(_ context.Context, c *conf.Config, node cluster.NodeID, index int, _ time.Duration) ([]cluster.Attempt, error) {
	devices := c.NodeByID(node).Fence[index].Devices
	if r.results[devices[0].Name] == "unheard" { // and so the method is not begun
		return []cluster.Attempt{{Device: devices[1].Name, Error: "a fault"}}, errors.New("a fault")
	}
	return r.devices(devices, false)
}

func (r runner) Unfence(_ context.Context, c *conf.Config, node cluster.NodeID) ([]cluster.Attempt, error) {
	return r.devices(c.NodeByID(node).Unfence, true)
}

func (r runner) Status(_ context.Context, c *conf.Config, node cluster.NodeID, method int) ([]cluster.DeviceState, error) {
	tried, err := r.devices(c.NodeByID(node).Fence[method].Devices, true)
	var states []cluster.DeviceState
	for _, t := range tried {
		states = append(states, cluster.DeviceState{Attempt: t, On: r.results[t.Device] == "on"})
	}
	return states, err
}

const fenced = `<cluster name="c" config_version="1"><fence_daemon monitor_devices="0"/><clusternodes>
<clusternode name="node1" nodeid="1"><fence><method name="a"><device name="bmc1" plug="1"/></method></fence></clusternode>
<clusternode name="node2" nodeid="2"><fence><method name="a"><device name="bmc2"/><device name="pdu" plug="2" password="hush"/></method><method name="b"><device name="san" nodename="x"/></method></fence>
<unfence><device name="san" action="on"/><device name="pdu" plug="2"/></unfence></clusternode>
<clusternode name="node3" nodeid="3"/></clusternodes>
<fencedevices><fencedevice name="bmc1" agent="fence_x" ipaddr="192.0.2.1" passwd="hush1"/><fencedevice name="bmc2" agent="fence_x" passwd="hush2"/>
<fencedevice name="pdu" agent="fence_pdu"/><fencedevice name="san" agent="fence_san" key="hush3"/></fencedevices>
<rm><vm name="a"/></rm></cluster>`

// withAgents is bubble on three nodes that are fenced by agents.
func withAgents(t *testing.T, test func(t *testing.T, c *daemontest.Cluster, a *agents)) {
	a := &agents{under: map[string]int{}}
	bubbleWith(t, 3, 2, func(_ cluster.NodeID, o *daemon.Options) { o.FenceRunner = runner{a} }, func(t *testing.T, c *daemontest.Cluster) {
		answer, err := c.Node(1).Update(t.Context(), "", "f", []byte(strings.Replace(fenced, `config_version="1"`, `config_version="2"`, 1)))
		if err != nil || answer.Problem != "" || answer.Faults != nil {
			t.Fatalf("%+v, %v", answer, err)
		}
		c.Pass(time.Second)
		test(t, c, a)
	})
}

// short is an answer in a line.
func short(a wire.FenceAnswer) string {
	s := fmt.Sprint(a.Node, " ", a.Result)
	if a.On {
		s += " on"
	}
	for _, r := range a.Runs {
		s += fmt.Sprintf(", %d.%d %s %s", r.Method, r.Device, r.Agent, r.Result)
		if r.Error != "" {
			s += " (" + r.Error + ")"
		}
	}
	return s
}

// (docs/dev/rhcs/cman.md, "fence_node")
func TestFenceNode(t *testing.T) {
	for name, c := range map[string]struct {
		q       wire.FenceRequest
		results map[string]string
		want    string
	}{
		"the first method does": {wire.FenceRequest{Node: "NODE2", Action: wire.FenceOff, Unreported: true}, map[string]string{"bmc2": "ok", "pdu": "ok"},
			"node2 success, 0.0 fence_x success, 0.1 fence_pdu success"},
		"the second method does": {wire.FenceRequest{Node: "node2", Action: wire.FenceOff, Unreported: true}, map[string]string{"bmc2": "no route", "san": "ok"},
			"node2 success, 0.0 fence_x error from agent (no route), 1.0 fence_san success"},
		"none does": {wire.FenceRequest{Node: "node2", Action: wire.FenceOff}, map[string]string{"bmc2": "ok", "pdu": "bad plug", "san": "no key"},
			"node2 failed, 0.0 fence_x success, 0.1 fence_pdu error from agent (bad plug), 1.0 fence_san error from agent (no key)"},
		"there is none": {wire.FenceRequest{Node: "node3", Action: wire.FenceOff}, nil, "node3 undefined, 0.0  error no method"},
		"unfence": {wire.FenceRequest{Node: "node2", Action: wire.FenceOn}, map[string]string{"san": "no", "pdu": "ok"},
			"node2 failed, 0.0 fence_san error from agent (no), 0.1 fence_pdu success"},
		"unfence, nothing to do":    {wire.FenceRequest{Node: "node3", Action: wire.FenceOn}, nil, "node3 undefined"},
		"unfence, this node":        {wire.FenceRequest{Action: wire.FenceOn}, nil, "node1 undefined"},
		"status":                    {wire.FenceRequest{Node: "node2", Action: wire.FenceStatus}, map[string]string{"bmc2": "on", "pdu": "off", "san": "off"}, "node2 success on, 0.0 fence_x status on, 0.1 fence_pdu status off, 1.0 fence_san status off"},
		"status of one method":      {wire.FenceRequest{Node: "node2", Action: wire.FenceStatus, Method: 2}, map[string]string{"san": "off"}, "node2 success, 1.0 fence_san status off"},
		"status of a wrong method":  {wire.FenceRequest{Node: "node2", Action: wire.FenceStatus, Method: 3}, nil, "node2 failed, 2.0  error method number"},
		"status that fails":         {wire.FenceRequest{Node: "node2", Action: wire.FenceStatus, Method: 1}, map[string]string{"bmc2": "no", "pdu": "on"}, "node2 failed on, 0.0 fence_x status error (no), 0.1 fence_pdu status on"},
		"status without any method": {wire.FenceRequest{Node: "node3", Action: wire.FenceStatus}, nil, "node3 undefined, 0.0  error no method"},
	} {
		t.Run(name, func(t *testing.T) {
			withAgents(t, func(t *testing.T, cl *daemontest.Cluster, a *agents) {
				a.setResults(c.results)
				answer, err := cl.Node(1).Fence(t.Context(), c.q)
				if got := short(answer); got != c.want || err != nil {
					t.Errorf("%s, %v; want\n%s", got, err, c.want)
				}
			})
		})
	}
}

// What is wrong with a method is told at the device that it is about.
func TestFenceNodeFaultOfALaterDevice(t *testing.T) {
	withAgents(t, func(t *testing.T, c *daemontest.Cluster, a *agents) {
		a.setResults(map[string]string{"bmc2": "unheard", "san": "no"})
		answer, err := c.Node(1).Fence(t.Context(), wire.FenceRequest{Node: "node2", Action: wire.FenceOff})
		const want = "node2 failed, 0.1 fence_pdu error from agent (a fault), 1.0 fence_san error from agent (no)"
		if got := short(answer); got != want || err != nil {
			t.Errorf("%s, %v; want %s", got, err, want)
		}
	})
}

func TestFenceNodeKeepsSecrets(t *testing.T) {
	withAgents(t, func(t *testing.T, c *daemontest.Cluster, a *agents) {
		a.setResults(map[string]string{"bmc2": "ok", "pdu": "no", "san": "ok"})
		answer, err := c.Node(1).Fence(t.Context(), wire.FenceRequest{Node: "node2", Action: wire.FenceOff})
		if err != nil {
			t.Fatal(err)
		}
		var args []string
		for _, r := range answer.Runs {
			args = append(args, r.Args)
		}
		want := []string{"nodename=node2 agent=fence_x passwd=*** ", "plug=2 password=*** nodename=node2 agent=fence_pdu ", "nodename=x agent=fence_san key=*** "}
		if strings.Join(args, "|") != strings.Join(want, "|") {
			t.Errorf("the arguments are %q; want %q", args, want)
		}
	})
}

func TestTheClusterIsToldOfAFencing(t *testing.T) {
	withAgents(t, func(t *testing.T, c *daemontest.Cluster, a *agents) {
		a.setResults(map[string]string{"bmc1": "ok", "bmc2": "ok", "pdu": "ok"})
		q := wire.FenceRequest{Node: "node1", Action: wire.FenceOff}
		if answer, err := c.Node(2).Fence(t.Context(), q); err != nil || answer.Result != wire.FenceFailed || !answer.Reported || !strings.Contains(answer.Problem, "node1 is still a member") {
			t.Errorf("the agent lied: %+v, %v; want the cluster told, and a failure", answer, err)
		}
		c.Pass(2 * time.Minute) // the node stays, and its loss has another reason
		c.World.Break(1, true)
		c.PowerOff(1)
		c.Pass(20 * time.Second)
		runs(t, c, "a")
		q.Unreported = true
		if answer, err := c.Node(2).Fence(t.Context(), q); err != nil || answer.Result != wire.FenceSuccess || answer.Reported {
			t.Errorf("-e 0: %+v, %v", answer, err)
		}
		c.Pass(time.Minute)
		runs(t, c, "a")
		q.Unreported = false
		if answer, err := c.Node(2).Fence(t.Context(), q); err != nil || answer.Result != wire.FenceSuccess || !answer.Reported {
			t.Errorf("%+v, %v; want a success, and the cluster told", answer, err)
		}
		c.Pass(time.Second)
		if ids, _ := c.World.Running("a"); len(ids) != 1 {
			t.Errorf("the machine runs on %v", ids)
		}
		if got := strings.Join(historyOf(t, c, 3, ""), "\n"); !strings.Contains(got, `fence 2-1 Success by "unknown@node2 (fence_node)"`) {
			t.Errorf("the history has\n%s", got)
		}
	})
}

// Only a node that was alive until the agent ran shows by its loss that an unproven device has switched it.
func TestFenceNodeIsBelievedOnlyForANodeThatAnswered(t *testing.T) {
	for _, lostBefore := range []bool{false, true} {
		withAgents(t, func(t *testing.T, c *daemontest.Cluster, a *agents) {
			pdu := strings.NewReplacer(`config_version="1"`, `config_version="3"`, `"bmc1" agent="fence_x"`, `"bmc1" agent="fence_apc"`).Replace(fenced)
			if answer, err := c.Node(1).Update(t.Context(), "", "f", []byte(pdu)); err != nil || answer.Problem != "" {
				t.Fatalf("%+v, %v", answer, err)
			}
			c.Pass(time.Second)
			a.setResults(map[string]string{"bmc1": "ok"})
			c.World.Break(1, true)
			c.Net.Hang(1, lostBefore)
			time.AfterFunc(100*time.Millisecond, func() { c.PowerOff(1) })
			if _, err := c.Node(2).Fence(t.Context(), wire.FenceRequest{Node: "node1", Action: wire.FenceOff}); err != nil {
				t.Fatal(err)
			}
			c.Pass(10 * time.Second)
			if ids, _ := c.World.Running("a"); (len(ids) == 0) != lostBefore {
				t.Errorf("lost before the agent ran: %v, the VM runs on %v", lostBefore, ids)
			}
		})
	}
}

func TestFenceNodeThatHangsIsLeftAlone(t *testing.T) {
	withAgents(t, func(t *testing.T, c *daemontest.Cluster, a *agents) {
		a.setResults(map[string]string{"bmc1": "hang"})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		began := time.Now()
		if answer, err := c.Node(2).Fence(ctx, wire.FenceRequest{Node: "node1", Action: wire.FenceOff}); err == nil || time.Since(began) > 2*time.Minute {
			t.Errorf("after %v: %+v", time.Since(began), answer)
		}
		if st, err := c.Node(2).Status(t.Context()); err != nil || !st.Quorate {
			t.Errorf("meanwhile: %v", err)
		}
		c.Pass(2 * time.Hour)
	})
}

func TestFenceNodeRefusals(t *testing.T) {
	bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
		if _, err := c.Node(1).Fence(t.Context(), wire.FenceRequest{Node: "node9", Action: wire.FenceOff}); !errors.Is(err, &wire.Refusal{Code: wire.UnknownNode}) {
			t.Errorf("%v; want an unknown node", err)
		}
	})
}

// seen is a rehearsal in lines.
func seen(a wire.FenceDeviceCheckAnswer) string {
	var lines []string
	for _, r := range a.Runs {
		line := fmt.Sprintf("%s from %s %d.%d %s", r.Node, r.From, r.Method, r.Device, r.Result)
		if r.Error != "" {
			line += " (" + r.Error + ")"
		}
		lines = append(lines, line)
	}
	for _, p := range a.Silent {
		lines = append(lines, p.Node+": "+p.Problem)
	}
	return strings.Join(lines, "\n")
}

func fromNode(name string) string {
	return strings.ReplaceAll("node1 from X 0.0 status on\nnode2 from X 0.0 status on\nnode2 from X 0.1 status error (bad plug)\nnode2 from X 1.0 status off\n"+
		"node3 from X 0.0 error no method", "X", name)
}

func TestRehearsal(t *testing.T) {
	withAgents(t, func(t *testing.T, c *daemontest.Cluster, a *agents) {
		a.setResults(map[string]string{"bmc1": "on", "bmc2": "on", "pdu": "bad plug", "san": "off"})
		answer, err := c.Node(2).CheckFenceDevices(t.Context(), wire.FenceDeviceCheck{})
		if got := seen(answer); got != fromNode("node2") || err != nil {
			t.Errorf("from here: %v\n%s", err, got)
		}
		answer, err = c.Node(2).CheckFenceDevices(t.Context(), wire.FenceDeviceCheck{All: true})
		if got, want := seen(answer), fromNode("node1")+"\n"+fromNode("node2")+"\n"+fromNode("node3"); got != want || err != nil {
			t.Errorf("from all: %v\n%s", err, got)
		}
		if a.twice {
			t.Error("a device was asked twice at once")
		}
		for _, r := range answer.Runs {
			if strings.Contains(r.Args, "hush") || r.Agent != "" && !strings.HasSuffix(r.Args, " ") {
				t.Errorf("%s: the arguments are %q", r.From, r.Args)
			}
		}
	})
}

func TestRehearsalEndsInTime(t *testing.T) {
	withAgents(t, func(t *testing.T, c *daemontest.Cluster, a *agents) {
		a.setResults(map[string]string{"bmc1": "hang", "bmc2": "on", "pdu": "on", "san": "on"})
		c.Kill(3)
		c.Pass(2 * time.Second)
		done := make(chan string)
		began := time.Now()
		go func() {
			answer, err := c.Node(1).CheckFenceDevices(t.Context(), wire.FenceDeviceCheck{All: true})
			done <- fmt.Sprintln(seen(answer), err)
		}()
		c.Pass(time.Second)
		if _, err := c.Node(1).CheckFenceDevices(t.Context(), wire.FenceDeviceCheck{}); !errors.Is(err, &wire.Refusal{Code: wire.Busy}) {
			t.Errorf("two at once: %v; want busy", err)
		}
		got := <-done
		if took := time.Since(began); took > 12*time.Minute {
			t.Errorf("it took %v", took)
		}
		for _, want := range []string{"node1 from node1 0.0 status error (the node did not answer in time)\n", "node1 from node2 0.0 status error (the node did not answer in time)\n",
			"node2 from node1 0.1 status on\n", "node2 from node2 1.0 status on\n", "node3: the node is not a member"} {
			if !strings.Contains(got, want) {
				t.Errorf("there is no %q in\n%s", want, got)
			}
		}
		c.Pass(2 * time.Hour)
	})
}

func TestRehearsalOfOneWhoGoes(t *testing.T) {
	withAgents(t, func(t *testing.T, c *daemontest.Cluster, a *agents) {
		a.setResults(map[string]string{"bmc1": "on", "bmc2": "on", "pdu": "on", "san": "hang"})
		done := make(chan string)
		go func() {
			answer, err := c.Node(1).CheckFenceDevices(t.Context(), wire.FenceDeviceCheck{All: true})
			done <- fmt.Sprintln(seen(answer), err)
		}()
		c.Pass(7 * time.Minute) // node 2's turn
		c.PowerOff(2)
		if got := <-done; !strings.Contains(got, "node2: the node left the cluster ") || !strings.Contains(got, "node2 from node3 0.0 status on\n") {
			t.Errorf("%s", got)
		}
		c.Pass(2 * time.Hour)
	})
}
