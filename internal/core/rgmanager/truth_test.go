package rgmanager_test

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"fangnetz/internal/admin/scenario"
	"fangnetz/internal/admin/setup"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/testing/prereq"
)

// setupFiles returns each kind of cluster.conf that ccs --setup writes, with services in all states.
func setupFiles() map[string]string {
	const services = `<failoverdomains>
<failoverdomain name="pair"><failoverdomainnode name="node1" priority="2"/><failoverdomainnode name="LAST" priority="1"/></failoverdomain>
<failoverdomain name="last" restricted="1"><failoverdomainnode name="LAST"/></failoverdomain>
<failoverdomain name="first" ordered="1"><failoverdomainnode name="node1"/></failoverdomain>
</failoverdomains>
<vm name="db" domain="first" anti_affinity="g"/><vm name="app" depend="vm:db"/><vm name="far" domain="last"/><vm name="any" domain="pair"/>
<vm name="disabled" autostart="0"/><vm name="stopped"/><vm name="frozen"/>
<service name="web"><ip address="192.0.2.9"/></service></rm>`
	files := map[string]string{}
	for name, f := range map[string]struct {
		size         int
		bmc, witness string
	}{
		"one node": {1, "bmc", ""}, "pair": {2, "bmc", ""}, "pair with witness": {2, "bmc", "/witness"}, "pair without BMCs": {2, "", "/witness"},
		"three nodes": {3, "bmc", ""}, "three without BMCs": {3, "", ""},
	} {
		var nodes []setup.Node
		for id := 1; id <= f.size; id++ {
			n := setup.Node{Name: fmt.Sprint("node", id)}
			if f.bmc != "" {
				n.Address = fmt.Sprint(f.bmc, id)
			}
			nodes = append(nodes, n)
		}
		text := regexp.MustCompile(`(<rm [^>]*)/>`).ReplaceAllString(string(setup.Recommended("c", nodes, f.witness)), "$1>"+services)
		files[name] = strings.ReplaceAll(text, "LAST", nodes[f.size-1].Name)
	}
	return files
}

// situations are the states of the cluster in which previews are tried. The last node is the lost one.
var situations = map[string][]string{
	"healthy":         nil,
	"drained":         {"drain LAST"},
	"awaits fencing":  {"manual", "down LAST"},
	"lost and fenced": {"down LAST", "fence_node LAST"},
}

// inEachSituation runs checks for each file and situation, each on a new cluster. The regular tier runs every seventh,
// so that each check still meets three of the 21 combinations.
func inEachSituation(t *testing.T, oneIn int, checks func(*conf.Config) []func(forecastSite)) {
	files, combination := setupFiles(), 0
	for _, file := range slices.Sorted(maps.Keys(files)) {
		for _, situation := range slices.Sorted(maps.Keys(situations)) {
			if file == "one node" && situation != "healthy" {
				continue
			}
			combination++
			t.Run(file+"/"+situation, func(t *testing.T) {
				site := func() forecastSite { return newSetupSite(t, files[file], situations[situation]) }
				for i, check := range checks(site().Manager().Conf()) {
					if (i+combination)%oneIn == 0 {
						check(site())
					}
				}
			})
		}
	}
}

func newSetupSite(t *testing.T, text string, commands []string) forecastSite {
	w, err := scenario.New(text)
	if err != nil {
		t.Fatal(err)
	}
	s := forecastSite{t, w}
	var names []string
	for _, n := range w.Manager().Conf().Nodes {
		names = append(names, n.Name)
	}
	for _, line := range slices.Concat([]string{"automatic", "up " + strings.Join(names, " "), "freeze frozen"}, commands, []string{"stop stopped"}) {
		s.quietly(strings.ReplaceAll(line, "LAST", names[len(names)-1]), "")
	}
	return s
}

// quietly is forecastSite.do without a log line.
func (s forecastSite) quietly(line, text string) {
	s.Helper()
	c, err := scenario.Parse(line)
	if err == nil {
		_, err = s.Do(c, text)
	}
	if err != nil {
		s.Fatal(err)
	}
}

// outcome returns the reply to the latest command, and the sorted operations on services that it has caused.
func (s forecastSite) outcome() (reply rgmanager.Reply, operations []string) {
	reply.Result = cluster.TryAgain
	for _, a := range s.Actions() {
		switch a := a.(type) {
		case rgmanager.Reply:
			reply = a
		case rgmanager.Start, rgmanager.Stop, rgmanager.Migrate, rgmanager.Convalesce, rgmanager.Control:
			operations = append(operations, s.Line(a))
		}
	}
	slices.Sort(operations)
	return reply, operations
}

// preparations holds, for each verb, the commands after which it is tried. SERVICE and NODE stand for its operand.
var preparations = map[cluster.Verb][]string{
	cluster.Enable: {"", "disable SERVICE", "lock"}, cluster.Disable: {""}, cluster.Stop: {""}, cluster.Restart: {""},
	cluster.Relocate: {""}, cluster.Migrate: {""}, cluster.Freeze: {""}, cluster.Unfreeze: {"freeze SERVICE"},
	cluster.Convalesce: {""}, cluster.Pause: {""}, cluster.Resume: {"pause SERVICE"}, cluster.Reset: {""}, cluster.ForceOff: {""},
	cluster.Drain: {""}, cluster.Undrain: {"", "drain NODE"}, cluster.Rebalance: {""}, cluster.Lock: {""}, cluster.Unlock: {"lock"},
	cluster.MaintenanceOn: {""}, cluster.MaintenanceOff: {"", "maintenance-on"},
}

// requestsOf returns a request for each operand of a verb.
func requestsOf(v cluster.VerbInfo, c *conf.Config) (all []rgmanager.Request) {
	last := c.Nodes[len(c.Nodes)-1].ID
	switch v.Scope {
	case cluster.ClusterScope:
		all = append(all, rgmanager.Request{})
	case cluster.NodeScope:
		all = append(all, rgmanager.Request{Target: 1}, rgmanager.Request{Target: last})
	default:
		for _, s := range c.Services {
			if all = append(all, rgmanager.Request{Service: s.FullName()}); v.Target {
				all = append(all, rgmanager.Request{Service: s.FullName(), Target: last})
			}
		}
	}
	return all
}

// TestPreviewIsWhatHappens is I18 for each verb, and for a change of each attribute of a service or domain.
func TestPreviewIsWhatHappens(t *testing.T) {
	t.Run("verbs", func(t *testing.T) {
		for _, v := range cluster.Verbs {
			if len(preparations[v.Verb]) == 0 {
				t.Errorf("the verb %s is not covered; add it to `preparations`", v.Verb)
			}
		}
		inEachSituation(t, prereq.ByTier(7, 1), func(c *conf.Config) (checks []func(forecastSite)) {
			for _, v := range cluster.Verbs {
				for _, r := range requestsOf(v, c) {
					r.Verb, r.From, r.ID = v.Verb, 1, "preview"
					for _, preparation := range preparations[v.Verb] {
						checks = append(checks, func(s forecastSite) { s.compareRequest(r, preparation) })
					}
				}
			}
			return checks
		})
	})
	t.Run("updates", func(t *testing.T) {
		edits, said := editsOfEachAttribute(t), ""
		inEachSituation(t, prereq.ByTier(7, 1), func(*conf.Config) (checks []func(forecastSite)) {
			for _, name := range slices.Sorted(maps.Keys(edits)) {
				checks = append(checks, func(s forecastSite) { said += fmt.Sprint(s.compareUpdate(name, edits[name])) })
			}
			return checks
		})
		for _, want := range []string{"WILL BE STOPPED", "WILL BE STARTED", "AGAINST THE NEW RULES", "will be started", "not started", "may still", "left running on"} {
			if !strings.Contains(said, want) {
				t.Errorf("no preview says %q", want)
			}
		}
	})
}

func (s forecastSite) compareRequest(r rgmanager.Request, preparation string) {
	node := ""
	if r.Target != 0 {
		node = fmt.Sprint("node", r.Target)
	}
	s.quietly(strings.NewReplacer("SERVICE", r.Service, "NODE", node).Replace(preparation), "")
	line := fmt.Sprint(r.Verb, " ", r.Service, " ", node)
	result, owner, preview := s.Manager().Try(r, nil)
	if preview.Target != 0 { // a client sends the target of the preview
		line += fmt.Sprint("node", preview.Target)
	}
	steps := slices.DeleteFunc(preview.Steps, regexp.MustCompile(`^(wait|fence) |^\S+ wait`).MatchString)
	slices.Sort(steps)
	s.quietly(line, "")
	if reply, operations := s.outcome(); reply.Result != result || reply.Owner != owner || reply.Problem != preview.Problem || !slices.Equal(steps, operations) {
		s.Errorf("%q after %q = %v on %d %q, by %q; the preview was %v on %d %q, by %q", line, preparation,
			reply.Result, reply.Owner, reply.Problem, operations, result, owner, preview.Problem, steps)
	}
}

// newValues holds the values that each attribute is changed to. An empty one removes the attribute.
var newValues = map[string][]string{
	"name": {"other"}, "ref": {"missing"}, "domain": {"last", "first", ""}, "autostart": {"0", "1"}, "exclusive": {"1"}, "recovery": {"disable"},
	"max_restarts": {"2"}, "restart_expire_time": {"60"}, "depend": {"vm:disabled", "vm:stopped", "vm:far", ""}, "depend_mode": {"soft"},
	"priority": {"5"}, "after": {"vm:far"}, "anti_affinity": {"g"}, "anti_affinity_strict": {"1"},

	"xmlfile": {"/x.xml"}, "path": {"/x"}, "migrate": {"pause"}, "migrate_options": {"--parallel"}, "migrate_max_downtime": {"500"}, "balance": {"no"},
	"migrate_auto_converge": {"no"}, "fault_timeout": {"5"}, "ready": {"agent"}, "ready_program": {"true"}, "ready_delay": {"5"}, "ready_timeout": {"9"},
	"heartbeat": {"agent"}, "guest_shutdown": {"disable"}, "migration_transport": {"tls"}, "migration_mapping": {"node1:a"},
	"migration_uri": {"qemu+ssh://%s/system"}, "tunnelled": {"yes"}, "no_kill": {"yes"}, "snapshot": {"/s"}, "status_program": {"true"},
	"use_virsh": {"1"}, "hypervisor": {"qemu"}, "hypervisor_uri": {"qemu:///system"}, "backup": {"no"},

	"ordered": {"1"}, "restricted": {"0", "1"}, "nofailback": {"1"},
}

// editsOfEachAttribute returns edits of <rm>, by their description.
func editsOfEachAttribute(t *testing.T) map[string]func(rm conf.Element) {
	objects := map[string][]string{"vm": {"db", "app", "stopped"}, "service": {"web"}, "failoverdomain": {"pair", "last"}, "failoverdomainnode": {"pair", "last"}}
	find := func(rm conf.Element, tag, name string) conf.Element {
		if !strings.HasPrefix(tag, "failoverdomain") {
			e, _ := rm.Find(tag, "name", name)
			return e
		}
		domain, _ := rm.All("failoverdomains")[0].Find("failoverdomain", "name", name)
		return append(domain.All(tag), domain)[0]
	}
	edits := map[string]func(conf.Element){}
	for _, rule := range conf.Rules() {
		for _, name := range objects[rule.Element] {
			for _, a := range rule.Attrs {
				if len(newValues[a.Name]) == 0 {
					t.Errorf("<%s %s> is not covered; add it to `newValues`", rule.Element, a.Name)
				}
				for _, value := range newValues[a.Name] {
					edits[fmt.Sprintf("%s %s: %s=%q", rule.Element, name, a.Name, value)] = func(rm conf.Element) {
						if e := find(rm, rule.Element, name); value == "" {
							e.Unset(a.Name)
						} else {
							e.Set(a.Name, value)
						}
					}
				}
			}
		}
	}
	for _, name := range []string{"db", "far", "disabled", "stopped", "frozen"} {
		edits["remove "+name] = func(rm conf.Element) { find(rm, "vm", name).Remove() }
	}
	for _, a := range []conf.Attr{{Key: "autostart", Value: "1"}, {Key: "autostart", Value: "0"}, {Key: "depend", Value: "vm:disabled"}, {Key: "domain", Value: "last"}} {
		edits[fmt.Sprint("add a VM with ", a)] = func(rm conf.Element) { rm.Add("vm", conf.Attr{Key: "name", Value: "new"}, a) }
	}
	return edits
}

// compareUpdate activates an edit, and compares what happens with the lines that the commands and luci have shown.
func (s forecastSite) compareUpdate(name string, edit func(rm conf.Element)) []conf.Consequence {
	active, _ := conf.Parse("active", []byte(s.Manager().Config))
	editor, _ := conf.Edit("next", active.Bytes())
	edit(editor.Root().All("rm")[0])
	editor.Bump()
	next, _ := conf.Parse("next", editor.Bytes())
	before := s.Status()
	forecast, err := s.Manager().Impacts(string(next.Bytes()))
	lines := conf.Consequences(conf.Diff(active, next), forecast)
	s.quietly("update", string(next.Bytes()))
	reply, operations := s.outcome()
	if (reply.Result == cluster.Success) != (err == nil) {
		s.Errorf("%s: the update = %v; the forecast was %v", name, reply.Result, err)
	}
	after := s.Status()
	for _, service := range slices.Concat(before.Services, after.Services) {
		var said string
		for _, line := range lines {
			if line.Service == service.Name {
				said = line.Does
			}
			if line.Service == service.Name && line.Does == "not running" && after.Service(service.Name).Owner != 0 {
				s.Errorf("%s: the preview says %q of a service that starts", name, line)
			}
		}
		from, to := before.NodeName(before.Service(service.Name).Owner, ""), after.NodeName(after.Service(service.Name).Owner, "")
		stops := slices.ContainsFunc(operations, func(op string) bool { return strings.HasPrefix(op, "stop "+service.Name+" ") })
		var want string
		switch {
		case stops && to != "":
			want = "^WILL BE STOPPED on " + from + ", and started again"
		case stops:
			want = "^WILL BE STOPPED on " + from + "($|[:;])"
		case from == "" && to != "":
			want = "^WILL BE STARTED|^will be started|then it is started$"
		case from == "":
			want = "^$|^not running$|^may still be running|not started"
		case to == "":
			want = "^left running on " + from
		case to != from:
			want = "^WILL BE MIGRATED from " + from + " to " + to
		default:
			want = "^$|keeps? running on " + from
		}
		if !regexp.MustCompile(want).MatchString(said) {
			s.Errorf("%s: the preview of %s is %q; want %q, because of %q", name, service.Name, said, want, operations)
		}
	}
	return lines
}

// vm:far ran on the lost node.
func TestPreviewSeesBeyondAPendingFencing(t *testing.T) {
	s := newSetupSite(t, setupFiles()["three nodes"], situations["awaits fencing"])
	said := fmt.Sprint(s.compareUpdate("depend", func(rm conf.Element) { rm.All("vm")[0].Set("depend", "vm:far") }))
	s.quietly("fence_node node3", "")
	_, operations := s.outcome()
	stopped := slices.ContainsFunc(operations, func(op string) bool { return strings.HasPrefix(op, "stop vm:db ") })
	if !stopped || !regexp.MustCompile(`vm:far \([^()]*WILL THEN BE STOPPED`).MatchString(said) {
		t.Errorf("the preview is %s, and the fencing leads to %q", said, operations)
	}
}
