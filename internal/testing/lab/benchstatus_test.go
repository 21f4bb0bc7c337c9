package lab

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// BenchmarkStatus alternates between clustat on a two-node cluster and crm_mon on a two-node
// Pacemaker cluster with the same number of running services.
func BenchmarkStatus(b *testing.B) {
	for _, n := range []int{10, 100, 300} {
		b.Run(fmt.Sprint("services=", n), func(b *testing.B) {
			l := start(b, 4, programs(b)...)
			ours, peers := l.Hosts[:2], l.Hosts[2:]
			var services strings.Builder
			for i := range n {
				fmt.Fprintf(&services, `<service name="s%d"><script name="s%[1]d" file="/root/s%[1]d"/></service>`, i)
				for _, h := range ours {
					must(b, os.Symlink("/bin/true", h.Path(fmt.Sprint("/root/s", i))))
				}
			}
			benchCluster(b, ours, services.String())
			startPacemaker(b, peers, n)
			awaitOutput(b, ours[0], `state_str="started"`, n, "clustat", "-x")

			results := samples{}
			for b.Loop() {
				results.add("clustat-ms", commandMilliseconds(b, ours[0], "clustat"))
				results.add("crm_mon-ms", commandMilliseconds(b, peers[0], "crm_mon -1"))
			}
			results.add("cmand-MiB", anonymousMiB(b, ours, "cmand"))
			results.add("pacemaker-MiB", anonymousMiB(b, peers, "pacemaker"))

			ours[1].SetSwitch(Switch{Mute: true})
			must(b, ours[1].PowerOff())
			awaitOutput(b, ours[0], "Offline", 1, "clustat")
			for range b.N {
				results.add("lost-node-ms", commandMilliseconds(b, ours[0], "clustat"))
			}
			results.report(b)
		})
	}
}

// startPacemaker runs n monitored Dummy resources and waits until the cluster is idle.
func startPacemaker(b *testing.B, hosts []*Host, n int) {
	var resources strings.Builder
	for i := range n {
		fmt.Fprintf(&resources, `<primitive id="s%d" class="ocf" provider="pacemaker" type="Dummy">`+
			`<operations><op id="m%[1]d" name="monitor" interval="30s"/></operations></primitive>`, i)
	}
	pacemaker{options: nvpairs("stonith-enabled=false"), resources: resources.String()}.start(b, hosts, n)
}

// pacemaker is a cluster: lines of corosync.conf's totem section, sections of the CIB, and shell commands that run
// between the starts of corosync and Pacemaker.
type pacemaker struct {
	totem, options, resources, constraints, topology, prepare string
	twoLinks                                                  bool // the public network is the first, and the cluster network the second
}

// nvpairs converts settings of the form name=value.
func nvpairs(settings ...string) (xml string) {
	for _, setting := range settings {
		name, value, _ := strings.Cut(setting, "=")
		xml += fmt.Sprintf(`<nvpair id="%s" name="%[1]s" value="%s"/>`, name, value)
	}
	return xml
}

// nvpairsOf is nvpairs for one of several resources with the same settings, whose IDs must differ.
func nvpairsOf(resource string, settings ...string) string {
	return strings.ReplaceAll(nvpairs(settings...), ` id="`, ` id="`+resource+"-")
}

// start waits until n resources have started and the cluster is idle.
func (p pacemaker) start(b *testing.B, hosts []*Host, n int) {
	var nodes strings.Builder
	for _, h := range hosts {
		rings := "ring0_addr: " + h.Address(Cluster)
		if p.twoLinks {
			rings = "ring0_addr: " + h.Address(Public) + "\nring1_addr: " + h.Address(Cluster)
		}
		fmt.Fprintf(&nodes, "node {\nnodeid: %d\nname: %s\n%s\n}\n", h.number, h.Name, rings)
	}
	quickSetup := nvpairs("dc-deadtime=3s", "load-threshold=10000%")
	cib := `<cib validate-with="pacemaker-3.0" admin_epoch="1" epoch="1" num_updates="0"><configuration>
<crm_config><cluster_property_set id="cib-bootstrap-options">` + p.options + quickSetup + `</cluster_property_set></crm_config>
<nodes/><resources>` + p.resources + `</resources><constraints>` + p.constraints + `</constraints>` + p.topology + `</configuration><status/></cib>`
	votes := "provider: corosync_votequorum\n"
	if len(hosts) == 2 {
		votes += "two_node: 1\n"
	}
	corosync := "totem {\nversion: 2\ncluster_name: peer\n" + p.totem + "}\nquorum {\n" + votes + "}\n" +
		"nodelist {\n" + nodes.String() + "}\n"
	for _, h := range hosts {
		must(b, h.WriteFile("/etc/corosync/corosync.conf", corosync, 0o644))
		must(b, h.WriteFile("/root/cib.xml", cib, 0o644))
		run(b, h, "sh", "-ec", `pacemakerd --version
			rm -f /var/lib/pacemaker/cib/*
			install -o hacluster -m 600 /root/cib.xml /var/lib/pacemaker/cib
			install -d -o hacluster /var/log/pacemaker
			corosync
			`+p.prepare+`
			setsid pacemakerd </dev/null >/var/log/pacemakerd.log 2>&1 &`)
	}
	// Polling crm_mon without a pause would slow the cluster down.
	awaitOutput(b, hosts[0], "Started", n, "sh", "-c", "sleep 1; crm_mon -1")
	run(b, hosts[0], "crm_resource", "--wait")
}

// commandMilliseconds times a command on the host, which excludes entering its namespaces.
func commandMilliseconds(b *testing.B, h *Host, command string) float64 {
	var began, ended float64
	_, err := fmt.Sscan(run(b, h, "bash", "-ec", "t=$EPOCHREALTIME; "+command+" >/dev/null; echo $t $EPOCHREALTIME"), &began, &ended)
	must(b, err)
	return 1000 * (ended - began)
}

// anonymousMiB is the mean, per host, of the resident anonymous memory of a daemon's processes.
func anonymousMiB(b *testing.B, hosts []*Host, daemon string) float64 {
	total := 0.0
	for _, h := range hosts {
		for _, p := range h.Processes(func(p Process) bool { return strings.Contains(p.Command, daemon) }) {
			status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.pid)) // an agent may have exited
			if _, field, ok := strings.Cut(string(status), "RssAnon:"); ok {
				var kib float64
				_, err := fmt.Sscan(field, &kib)
				must(b, err)
				total += kib / 1024
			}
		}
	}
	return total / float64(len(hosts))
}
