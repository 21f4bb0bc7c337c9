package lab

import (
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/model/timing"
)

// fastToken is the token timeout of the fast profile in cmand(8), in milliseconds.
const fastToken = 1000

var (
	holdTime  = flag.Duration("hold", 10*time.Minute, "how long BenchmarkTokenHold runs")
	holdToken = flag.Int("hold-token", fastToken, "the token timeout of BenchmarkTokenHold, in milliseconds")
)

// timedAgent is fence_ipmilan with a log of its start times, in microseconds.
const timedAgent = "#!/bin/bash\necho ${EPOCHREALTIME/./} >>/run/fence-times\nexec /usr/sbin/fence_ipmilan \"$@\"\n"

// BenchmarkFailover cuts the power of host2 while it runs a guest. Each run builds a new cluster
// and measures one failover, so repeat it with -count.
func BenchmarkFailover(b *testing.B) {
	for _, token := range []int{fastToken, 3000, 10000} {
		for _, kind := range []string{"two_node", "disk", "arbiter", "pacemaker"} {
			b.Run(fmt.Sprintf("token=%v/%s", time.Duration(token)*time.Millisecond, kind), func(b *testing.B) { measureFailover(b, failoverCluster(b, token, kind)) })
		}
	}
}

// failoverCluster returns a cluster whose guest vm2 has booted on host2.
func failoverCluster(b *testing.B, token int, kind string) *Lab {
	hosts, quorum := 2, twoNode
	if kind == "arbiter" {
		hosts, quorum = 3, `<arbiter host="host3.example.com"/>`
	}
	l := rack(b, hosts, programs(b)...)
	if kind == "disk" {
		label, err := l.AddQuorumDisk(b.Context())
		must(b, err)
		quorum = fmt.Sprintf(`<quorumd label="%s"/>`, label)
	}
	must(b, l.PowerOn(b.Context()))
	nodes, guest := l.Hosts[:2], Guest{Name: "vm2", Unit: 2}
	for _, h := range nodes {
		must(b, h.WriteFile("/usr/sbin/fence_timed", timedAgent, 0o755))
	}
	if kind == "pacemaker" {
		pacemakerGuest(b, nodes, guest, token, pacemakerWithBMC(nodes[1]))
		return l
	}
	text := strings.ReplaceAll(pairConf(l, 1, token, quorum, `<vm name="vm2" autostart="0"/>`), "fence_ipmilan", "fence_timed")
	if kind == "arbiter" {
		must(b, nodes[0].WriteFile(confFile, text, 0o640))
		startArbiter(b, l)
	}
	startPair(b, l, text)
	benchGuest(b, nodes[1], guest)
	if quorum != twoNode {
		awaitOnEach(b, deviceVotes, nodes...)
	}
	return l
}

// pacemakerWithBMC returns a cluster that can power the victim off.
func pacemakerWithBMC(victim *Host) pacemaker {
	return pacemaker{
		options: nvpairs("stonith-action=off"),
		resources: `<primitive id="power" class="stonith" type="fence_timed"><instance_attributes id="power-settings">` +
			nvpairs(pacemakerBMCSettings(victim)...) + `</instance_attributes></primitive>`,
	}
}

func pacemakerBMCSettings(victim *Host) []string {
	return []string{"ip=" + victim.PowerAddress(), "username=" + PowerUser, "password=" + PowerPassword, "lanplus=1", "cipher=3", "pcmk_host_list=" + victim.Name, "pcmk_host_argument=none"}
}

// pacemakerTotem returns the timers that cmand uses.
func pacemakerTotem(token, nodes int) string {
	consensus := timing.DefaultConsensus(time.Duration(token)*time.Millisecond, nodes)
	return fmt.Sprintf("token: %d\nconsensus: %d\ntoken_retransmits_before_loss_const: 10\n", token, consensus.Milliseconds())
}

// virtualDomain gives the nodes the definition of a guest, and returns its resource.
func virtualDomain(b *testing.B, home *Host, g Guest, nodes []*Host) string {
	must(b, home.Define(b.Context(), g))
	definition, file := run(b, home, "virsh", "dumpxml", g.Name), "/root/"+g.Name+".xml"
	for _, h := range nodes {
		must(b, h.WriteFile(file, definition, 0o644))
	}
	return virtualDomainXML(g.Name, "")
}

// virtualDomainXML returns the resource of a guest that /root/NAME.xml defines. `meta` follows its settings.
func virtualDomainXML(name, meta string, settings ...string) string {
	settings = append(settings, "config=/root/"+name+".xml", "hypervisor=qemu:///system", "force_stop=true",
		"autoset_utilization_cpu=false", "autoset_utilization_host_memory=false", "autoset_utilization_hv_memory=false")
	return fmt.Sprintf(`<primitive id="%s" class="ocf" provider="heartbeat" type="VirtualDomain"><instance_attributes id="%[1]s-settings">%s</instance_attributes>%s</primitive>`,
		name, nvpairsOf(name, settings...), meta)
}

// pacemakerGuest runs the guest on the second node under Pacemaker. `p` has the fence device, which is named power.
func pacemakerGuest(b *testing.B, nodes []*Host, g Guest, token int, p pacemaker) {
	victim := nodes[1]
	w := victim.lab.Watch(g.Name)
	p.totem = pacemakerTotem(token, len(nodes))
	p.options += nvpairs("startup-fencing=false")
	p.resources += virtualDomain(b, victim, g, nodes)
	p.constraints = fmt.Sprintf(`<rsc_location id="l1" rsc="%s" node="%s" score="100"/><rsc_location id="l2" rsc="power" node="%[2]s" score="-INFINITY"/>`, g.Name, victim.Name)
	for _, h := range nodes[2:] { // the first node fences, and takes the guest
		p.constraints += fmt.Sprintf(`<rsc_location id="%s-guest" rsc="%s" node="%[1]s" score="-1"/><rsc_location id="%[1]s-power" rsc="power" node="%[1]s" score="-INFINITY"/>`, h.Name, g.Name)
	}
	p.start(b, nodes, 2)
	awaitTick(b, w, victim)
}

// awaitRecovery returns when libvirt has started vm2 on the survivor, after the power cut.
func awaitRecovery(b *testing.B, survivor *Host, cut time.Time) (started time.Time) {
	eventually(b, 5*time.Minute, "the guest starts on "+survivor.Name, func() string {
		var err error
		if started, err = survivor.Started("vm2"); err != nil || started.Before(cut) {
			return fmt.Sprint("not started; error: ", err)
		}
		return ""
	})
	return started
}

func measureFailover(b *testing.B, l *Lab) {
	survivor, victim := l.Hosts[0], l.Hosts[1]
	must(b, survivor.Remove("/run/fence-times"))
	cut := time.Now()
	must(b, victim.PowerOff())
	started := awaitRecovery(b, survivor, cut)
	events := slices.DeleteFunc(l.PowerEvents(cut), func(e PowerEvent) bool { return e.Host != victim.Name || e.At.After(started) })
	if len(events) == 0 {
		b.Fatal("the guest was started before its host was fenced")
	}
	micros, err := strconv.ParseInt(strings.TrimSpace(run(b, survivor, "head", "-1", "/run/fence-times")), 10, 64)
	must(b, err)
	agent, off := time.UnixMicro(micros), events[len(events)-1].At
	samples{
		"1-detection-s": {agent.Sub(cut).Seconds()},
		"2-fencing-s":   {off.Sub(agent).Seconds()},
		"3-overhead-s":  {started.Sub(off).Seconds()},
		"4-total-s":     {started.Sub(cut).Seconds()},
	}.report(b)
}

// BenchmarkTokenHold migrates a guest back and forth over the cluster network, and fails if the
// membership changes. It also counts corosync's warnings of a token that took 75% of its timeout.
func BenchmarkTokenHold(b *testing.B) {
	l := start(b, 2, programs(b)...)
	startPair(b, l, pairConf(l, 1, *holdToken, twoNode, `<vm name="vm1" autostart="0"/>`))
	benchGuest(b, l.Hosts[0], Guest{Name: "vm1", Memory: 768, Ballast: 512, Unit: 1})
	generation := func() string { return run(b, l.Hosts[0], "sh", "-c", "cman_tool status | grep Generation") }
	first, migrations := generation(), 0
	for began := time.Now(); time.Since(began) < *holdTime; migrations++ {
		moved := try(b, l.Hosts[0], "clusvcadm", "-M", "vm:vm1", "-m", l.Hosts[(migrations+1)%2].ClusterName())
		if generation() != first {
			b.Fatalf("the token of %d ms was lost after %v and %d migrations", *holdToken, time.Since(began).Round(time.Second), migrations)
		}
		must(b, moved.Err())
	}
	late := 0
	for _, h := range l.Hosts {
		late += strings.Count(run(b, h, "cat", "/var/log/cluster/corosync.log"), "Token has not been received")
	}
	samples{"token-ms": {float64(*holdToken)}, "migrations": {float64(migrations)}, "late-tokens": {float64(late)}}.report(b)
}
