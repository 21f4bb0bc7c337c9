package lab

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"
)

// rig is a cluster whose fencing the test writes itself. Its machines are the
// article's, each at home on the host of its number, and start by themselves.
type rig struct {
	*story
	homes   []*Host              // of the machines
	cman    string               // further attributes of a pair's <cman>
	daemon  string               // attributes of <fence_daemon>
	timeout int                  // inquorate_timeout; 0: 20
	token   time.Duration        // 0: 2 s
	rm      string               // further attributes of <rm>
	extra   string               // further children of <rm>
	node    func(h *Host) string // what is in the host's <clusternode>
	devices func(h *Host) string // <fencedevice> lines of the host's own
}

// text returns cluster.conf with the given version.
func (r *rig) text(version int) string {
	var nodes, devices strings.Builder
	for _, h := range r.Hosts {
		fmt.Fprintf(&nodes, "    <clusternode name=%q nodeid=\"%d\" votes=\"1\">%s</clusternode>\n", h.ClusterName(), h.number, r.node(h))
		devices.WriteString(r.devices(h))
	}
	cman := ""
	if len(r.Hosts) == 2 {
		cman = "  <cman expected_votes=\"1\" two_node=\"1\"" + r.cman + "/>\n"
	}
	return fmt.Sprintf(`<?xml version="1.0"?>
<cluster name="fencing" config_version="%d">
  <fence_daemon post_join_delay="6" %s/>
  <totem token="%d"/>
%s  <clusternodes>
%s  </clusternodes>
  <fencedevices>
%s  </fencedevices>
%s</cluster>
`, version, r.daemon, cmp.Or(r.token, 2*time.Second).Milliseconds(), cman, nodes.String(), devices.String(), strings.NewReplacer(` autostart="0"`, "", "</rm>", r.extra+"</rm>", "<rm ", fmt.Sprintf(`<rm inquorate_timeout="%d" %s `, cmp.Or(r.timeout, 20), r.rm)).Replace(services(r.homes)))
}

// ipmi is a <fencedevice> for fence_ipmilan at that address.
func ipmi(name, address, attributes string) string {
	return fmt.Sprintf("    <fencedevice name=%q agent=\"fence_ipmilan\" ipaddr=%q login=%q passwd=%q lanplus=\"1\" cipher=\"3\" %s/>\n",
		name, address, PowerUser, PowerPassword, attributes)
}

// form starts the cluster and its VMs. From then on, no VM may run on two hosts at once.
func (r *rig) form(t *testing.T, homes ...*Host) {
	t.Helper()
	r.homes, r.version = homes, 1
	for _, h := range homes {
		guest := homeVM(h)
		if err := h.Define(t.Context(), Guest{Name: guest, Unit: h.number}); err != nil {
			t.Fatal(err)
		}
		r.watches[guest] = r.Watch(guest)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { defer close(done); watchStarts(ctx, t, r.Hosts) }()
	t.Cleanup(func() { cancel(); <-done })
	for _, h := range r.Hosts {
		if err := h.WriteFile(confFile, r.text(1), 0o640); err != nil {
			t.Fatal(err)
		}
		if err := h.Enable(true); err != nil {
			t.Fatal(err)
		}
		if err := h.Start(t.Context(), "cmand"); err != nil {
			t.Fatal(err)
		}
	}
	r.awaitMembers(t, 60*time.Second, r.Hosts...)
	for _, h := range homes {
		eventually(t, 60*time.Second, homeVM(h)+" counts on "+h.Name, counts(t, h, homeVM(h)))
	}
}

// homeVM is the guest that prefers the host.
func homeVM(h *Host) string { return fmt.Sprintf("vm%d", h.number) }

// newRig creates the hosts for a fencing test.
func newRig(t *testing.T, hosts int, more ...string) *rig {
	t.Helper()
	s := &story{Lab: start(t, hosts, append(programs(t), more...)...), watches: map[string]*Watch{}}
	s.host1, s.host2 = s.Host("host1"), s.Host("host2")
	return &rig{story: s}
}

// watchStarts fails the test if a VM is started on two hosts. It recognizes the target of a
// migration by QEMU's arguments, and leaves that case to the console check.
func watchStarts(ctx context.Context, t *testing.T, hosts []*Host) {
	for ctx.Err() == nil {
		at := map[string][]string{}
		for _, h := range hosts {
			for _, p := range h.Processes(func(p Process) bool { return strings.Contains(p.Command, "\x00guest=") }) {
				_, guest, _ := strings.Cut(p.Command, "\x00guest=")
				guest, _, _ = strings.Cut(guest, ",")
				if !strings.Contains(p.Command, "\x00-incoming\x00") {
					at[guest] = append(at[guest], h.Name)
				}
			}
		}
		for guest, hosts := range at {
			if len(hosts) > 1 {
				t.Errorf("%s %s was started on %v", time.Now().UTC().Format("15:04:05.000"), guest, hosts)
				return
			}
		}
		select {
		case <-ctx.Done():
		case <-time.After(200 * time.Millisecond):
		}
	}
}

// attempt is one run of an agent as clustat --json tells of it.
type attempt struct {
	Method, Device, Agent, Error string
	By                           string
}

// fencing is a node that waits to be fenced, as clustat --json tells of it.
type fencing struct {
	Node, By  string
	Attempts  int
	LastError string `json:"last_error"`
	Tried     []attempt
}

// details is what clustat --json tells beyond clustat -x.
type details struct {
	Members []struct {
		Name, Problem string
		Manager       bool
	}
	Fencing []fencing
}

// detailsOf returns the result of clustat --json on the host. It is empty if the daemon does
// not respond.
func detailsOf(t testing.TB, h *Host) details {
	t.Helper()
	var d details
	out := try(t, h, "clustat", "--json")
	if err := json.Unmarshal([]byte(out.Stdout), &d); err != nil && out.Exit == 0 {
		t.Fatalf("%s: clustat --json: %v in:\n%s", h.Name, err, out.Stdout)
	}
	return d
}

// victim returns the progress of a host's fencing, or nil if none is pending.
func (d details) victim(h *Host) *fencing {
	for _, f := range d.Fencing {
		if f.Node == h.ClusterName() {
			return &f
		}
	}
	return nil
}

// problem returns the reason why no service is placed on a host.
func (d details) problem(h *Host) string {
	for _, m := range d.Members {
		if m.Name == h.ClusterName() {
			return m.Problem
		}
	}
	return "not listed"
}

// entry is a line of clustat --history --json.
type entry struct {
	What             string
	From, To, Result string
	Reason           string
}

// fenceHistory returns the host's history entries about the fencing of a victim, oldest first,
// after skipping the given number. Their timestamps are unsuitable for measurements, because a
// new membership has the time of the last message before it.
func fenceHistory(t *testing.T, h, victim *Host, known int) []entry {
	t.Helper()
	var d struct{ History []entry }
	out := run(t, h, "clustat", "--history", "--json")
	if err := json.Unmarshal([]byte(out), &d); err != nil {
		t.Fatalf("%s: clustat --history --json: %v in:\n%s", h.Name, err, out)
	}
	var found []entry
	for _, e := range d.History {
		if e.What == "fence" && e.To == victim.ClusterName() {
			found = append(found, e)
		}
	}
	if len(found) < known {
		t.Fatalf("%s: the history has %d fencings of %s, and had %d", h.Name, len(found), victim.Name, known)
	}
	return found[known:]
}

// wantFencing checks each entry, in order, for the fencing node, the result and a part of the
// reason.
func wantFencing(t *testing.T, got []entry, want ...[]string) {
	t.Helper()
	for i, w := range want {
		if i >= len(got) {
			t.Errorf("the history lacks the fencing %q", w)
			continue
		}
		for _, text := range w {
			if e := got[i]; !strings.Contains(e.From+" "+e.Result+": "+e.Reason, text) {
				t.Errorf("fencing %d in the history is %+v; want %q in it", i+1, e, text)
			}
		}
	}
	if len(got) > len(want) {
		t.Errorf("the history has more fencings: %+v", got[len(want):])
	}
}

// sets returns the power-on and power-off requests among a host's BMC events.
func sets(events []PowerEvent, h *Host) []PowerEvent {
	var found []PowerEvent
	for _, e := range events {
		if e.Host == h.Name && strings.HasPrefix(e.Asked, "set") {
			found = append(found, e)
		}
	}
	return found
}

// back returns a powered-off host to the cluster.
func (r *rig) back(t *testing.T, h *Host) {
	t.Helper()
	if err := h.PowerOn(t.Context()); err != nil {
		t.Fatal(err)
	}
	r.awaitMembers(t, 60*time.Second, r.Hosts...)
}

// awaitDark waits until the host has no power.
func awaitDark(t *testing.T, limit time.Duration, h *Host) {
	t.Helper()
	eventually(t, limit, h.Name+" is dark", func() string {
		if h.On() {
			return "it has power"
		}
		return ""
	})
}
