package resource

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// shippedTypes are all that we know ourselves.
func shippedTypes(t testing.TB) Agents {
	t.Helper()
	agents, err := Shipped(cluster.Release318)
	if err != nil {
		t.Fatal(err)
	}
	return agents
}

// read reads what stands in <rm>.
func read(t testing.TB, r Reader, rm string) *Tree {
	t.Helper()
	if r.Agents == nil {
		r.Agents = shippedTypes(t)
	}
	draft, err := conf.Edit("cluster.conf", []byte("<cluster><rm>"+rm+"</rm></cluster>"))
	if err != nil {
		t.Fatal(err)
	}
	return r.Read(draft.Root())
}

// shape writes trees in one line: service:web(fs:data ip:10.0.0.1).
func shape(nodes []*TreeNode) string {
	var all []string
	for _, p := range nodes {
		text := p.Resource.FullName()
		if p.Independent {
			text += "+"
		}
		if p.NonCritical {
			text += "-"
		}
		if len(p.Children) > 0 {
			text += "(" + shape(p.Children) + ")"
		}
		all = append(all, text)
	}
	return strings.Join(all, " ")
}

// What the reference says of faulty and odd files (docs/dev/rhcs/services.md, "From `<rm>` to
// resources and trees").
func TestRead(t *testing.T) {
	for _, c := range []struct{ name, rm, want, notes string }{
		{"children by the list of their parent's type", `<service name="s"><apache name="a"/><ip address="1"/><script name="x" file="x"/><lvm name="l" vg_name="v"/></service>`,
			"service:s(lvm:l ip:1 script:x apache:a)", ""},
		{"any type is a group of its own", `<apache name="top"/>`, "apache:top", ""},
		{"a service in a service", `<service name="a"><service name="b"/><fs name="f" mountpoint="m" device="d"/></service>`, "service:a(fs:f service:b)", ""},
		{"a forbidden child, with what is below it", `<service name="s"><ip address="1"><nfsexport name="e"><nfsclient name="c" target="*"/></nfsexport></ip></service>`,
			"service:s(ip:1)", ""},
		{"names of groups without regard to case", `<SERVICE name="s"/>`, "service:s", ""},
		{"a script by its file", `<resources><script name="x" file="/x"/></resources><service name="s"><script ref="/x"/></service>`, "service:s(script:x)", ""},
		{"an empty reference", `<service name="s"><ip ref="" address="1"/></service>`, "service:s", "Error: Reference to nonexistent resource  (type ip)"},
		{"a reference to what is defined in place", `<service name="a"><script name="x" file="x"/></service><service name="b"><script ref="x"><ip address="1"/></script></service>`,
			"service:a(script:x) service:b", "Error: Reference to inlined resource x (type script) is illegal"},
		{"two disks in one place", `<service name="s"><fs name="a" mountpoint="/m" device="/a"/><fs name="b" mountpoint="/m" device="/b"><ip address="1"/></fs></service>`,
			"service:s(fs:a)", "Error: Unique attribute collision. type=fs attr=mountpoint value=/m|Error storing fs resource"},
		{"a second resource of one that can be in one place", `<resources><ip address="1"/></resources><service name="s"><ip ref="1"/><ip ref="1"/><fs name="f" mountpoint="m" device="d"/></service>`,
			"service:s(fs:f ip:1)", "Warning: Max references exceeded for resource address (type ip)"},
		{"one that can be in many", `<resources><script name="x" file="x"/></resources><service name="s"><script ref="x"/><script ref="x"/></service>`, "service:s(script:x script:x)", ""},

		{"without a required attribute in resources", `<resources><fs name="a"/><fs name="b" mountpoint="m" device="d"/><ip address="1"/></resources>
			<service name="s"><fs ref="b"/><ip ref="1"/></service>`, "service:s(ip:1)", "Error: Reference to nonexistent resource b (type fs)"},
		{"in a service", `<service name="s"><fs name="a"/><fs name="b" mountpoint="m" device="d"/><ip address="1"/></service>`, "service:s(ip:1)", ""},
		{"of a type that the parent does not list", `<service name="s"><apache name="a"/><mysql/><apache name="b"/></service>`, "service:s(apache:a)",
			"No resource found @ /cluster/rm/child::*[1]/child::*[2]"},
		{"a service without a name", `<service name="a"/><service/><service name="b"/><vm name="c"/>`, "service:a", "No resource found @ /cluster/rm/child::*[2]"},
		{"an empty name counts", `<service name=""/><service name="b"/>`, "service: service:b", ""},

		{"subtrees of their own", `<service name="s" __independent_subtree="1"><ip address="1" __independent_subtree="yes"/><ip address="2" __independent_subtree="2"/>
			<ip address="3" __independent_subtree="non-critical"/><ip address="4" __independent_subtree="3"/></service>`, "service:s(ip:1+ ip:2+- ip:3+- ip:4)", ""},
		{"not critical in two places", `<resources><script name="x" file="x"/></resources><service name="a"><script ref="x" __independent_subtree="2"/></service>
			<service name="b"><script ref="x" __independent_subtree="2"/></service>`, "service:a(script:x+-) service:b(script:x)",
			"Non-critical flag for script:x is being cleared due to multiple references."},

		{"other times", `<vm name="a"><action name="status" depth="*" timeout="20" interval="1m"/><action name="start" timeout="300"/></vm>`, "vm:a",
			"Replacing action 'status' depth 0: timeout: 10->20 interval: 30->60|Replacing action 'status' depth 10: timeout: 20->20 interval: 60->60|" +
				"Replacing action 'start' depth 0: timeout: 300->300 "},
		{"only a time-out", `<vm name="a"><action name="status" depth="0" timeout="99"/></vm>`, "vm:a", "Replacing action 'status' depth 0: timeout: 10->99 "},
		{"no checks any more", `<vm name="a"><action name="status" depth="10" interval="0"/></vm>`, "vm:a", "Replacing action 'status' depth 10: interval: 60->0"},
		{"a depth that is none", `<vm name="a"><action name="start" depth="10" timeout="9"/></vm>`, "vm:a", "Replacing action 'start' depth 0: timeout: 300->9 "},
		{"nothing new", `<vm name="a"><action name="status"/><action name="status" depth="10"/></vm>`, "vm:a", "Replacing action 'status' depth 10: "},
		{"none beside a reference", `<resources><vm name="a"/></resources><vm ref="a"><action name="status" timeout="99"/></vm>`, "vm:a", ""},
		{"other defaults", `<resource-defaults><ip monitor_link="0" sleeptime="2" nfslock="1" address="9"/></resource-defaults><ip address="1"/>`, "ip:1",
			"changing default for ip attr monitor_link from 1 to 0|changing default for ip attr nfslock from service%nfslock to 1|setting default for ip attr sleeptime to 2"},
	} {
		t.Run(c.name, func(t *testing.T) {
			tree := read(t, Reader{}, c.rm)
			if got := shape(tree.Groups); got != c.want {
				t.Errorf("trees %s; want %s", got, c.want)
			}
			if got := strings.Join(tree.Notes, "|"); got != c.notes {
				t.Errorf("notes %s\nwant  %s", got, c.notes)
			}
		})
	}
}

// Attributes of RHEL 6's last updates count, though no list of that time has them.
func TestLaterAttributes(t *testing.T) {
	tree := read(t, Reader{Strict: true}, `<service name="s"><netfs name="n" host="h" export="/e" mountpoint="/m" self_fence="1" use_findmnt="0"/></service>`)
	if got, _ := tree.Groups[0].Children[0].Attr("self_fence"); got != "1" || len(tree.Faults) > 0 {
		t.Errorf("self_fence is %q, and there are faults: %v", got, tree.Faults)
	}
}

// Who has written an agent learns why it is not used.
func TestSilentAgent(t *testing.T) {
	dir := t.TempDir()
	for name, mode := range map[string]os.FileMode{"plain": 0o644, "mute.sh": 0o755} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"), mode); err != nil {
			t.Fatal(err)
		}
	}
	for typ, want := range map[string]string{"plain": ". " + dir + "/plain is not executable", "mute": ". " + dir + "/mute.sh meta-data does not print metadata for this type", "none": ""} {
		if got := silent(dir, typ); got != want {
			t.Errorf("of %s it says %q; want %q", typ, got, want)
		}
	}
}

// The daemon loses nothing but the element at fault.
func TestReadStrictly(t *testing.T) {
	tree := read(t, Reader{Strict: true}, `<resources><fs name="a"/><fs name="b" mountpoint="/m" device="/dev/d"/></resources>
		<service/><service name="s"><fs ref="b"/><script name="x"/><script name="y" file="/y"/><mysql/><apache name="z"/></service>`)
	if got, want := shape(tree.Groups), "service:s(fs:b script:y apache:z)"; got != want {
		t.Errorf("trees %s; want %s", got, want)
	}
	var got []string
	for _, f := range tree.Faults {
		got = append(got, f.Message)
	}
	want := []string{"<fs> lacks the required attribute mountpoint and will not start", "<service> lacks the required attribute name and will not start", "<script> lacks the required attribute file and will not start", "<mysql> lacks the required attribute name and will not start"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("faults differ (-want +got):\n%s", diff)
	}
}

// In the older releases no resource is given up, and defaults are the agents'.
func TestReadAsBefore(t *testing.T) {
	for release, want := range map[cluster.Release]string{cluster.Release3012: "true 3", cluster.Release2: "false 0"} {
		tree := read(t, Reader{Release: release}, `<resource-defaults><ip monitor_link="0"/></resource-defaults>
			<service name="s"><ip address="1" __independent_subtree="2" __enforce_timeouts="1"
			__max_failures="3" __failure_expire_time="1m" __max_restarts="1" __restart_expire_time="1"/></service>`)
		ip := tree.Groups[0].Children[0]
		if got := fmt.Sprint(ip.EnforceTimeouts, ip.Failures.Times); shape(tree.Groups) != "service:s(ip:1+)" || got != want || ip.Restarts.given() {
			t.Errorf("release %d: %s, %s, %v", release, shape(tree.Groups), got, ip.Restarts)
		}
		if link, _ := ip.Attr("monitor_link"); link != "1" {
			t.Errorf("release %d: monitor_link is %s", release, link)
		}
	}
}

// Values come from the nearest ancestor of a type, or from the parent alone
// (docs/dev/rhcs/services.md, "Attribute values").
func TestInheritance(t *testing.T) {
	tree := read(t, Reader{}, `<resources><nfsclient name="c" target="*"/></resources>
		<service name="s" nfslock="1"><fs name="f" mountpoint="/m" device="d" fsid="7"><nfsexport name="e"><nfsclient ref="c"/></nfsexport></fs>
		<ip address="1" nfslock="0"><script name="x" file="x"><fs name="g" mountpoint="/g" device="g"/></script></ip>
		<apache name="a"/></service><apache name="top"/>`)
	want := map[string]string{
		"service:s/fs:f nfslock":                             "1",
		"service:s/fs:f/nfsexport:e path":                    "/m",
		"service:s/fs:f/nfsexport:e/nfsclient:c path":        "/m",
		"service:s/fs:f/nfsexport:e/nfsclient:c fsid":        "7",
		"service:s/fs:f/nfsexport:e/nfsclient:c svcname":     "s",
		"service:s/ip:1 nfslock":                             "0",
		"service:s/ip:1/script:x/fs:g nfslock":               "none",
		"service:s/ip:1/script:x service_name":               "s",
		"service:s/apache:a service_name":                    "s",
		"apache:top service_name":                            "none",
		"service:s/fs:f/nfsexport:e/nfsclient:c use_cache":   "0",
		"service:s/fs:f/nfsexport:e/nfsclient:c no_such_one": "none",
	}
	got := map[string]string{}
	var walk func([]*TreeNode)
	walk = func(nodes []*TreeNode) {
		for _, p := range nodes {
			for key := range want {
				if path, attr, _ := strings.Cut(key, " "); path == p.Path() {
					value, ok := p.Attr(attr)
					if !ok {
						value = "none"
					}
					got[key] = value
				}
			}
			walk(p.Children)
		}
	}
	walk(tree.Groups)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("values differ (-want +got):\n%s", diff)
	}
}

// Two places of one resource beside each other are told apart.
func TestPaths(t *testing.T) {
	tree := read(t, Reader{}, `<resources><script name="x" file="x"/></resources><service name="s"><script ref="x"/><script ref="x"/></service>`)
	var got []string
	for _, p := range tree.Groups[0].Children {
		got = append(got, p.Path())
	}
	if want := []string{"service:s/script:x", "service:s/script:x#2"}; !slices.Equal(got, want) {
		t.Errorf("paths %q; want %q", got, want)
	}
}
