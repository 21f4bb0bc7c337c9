package lab

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// step runs a subtest on which the following ones depend.
func (*sanRig) step(t *testing.T, name string, f func(*testing.T)) {
	if !t.Run(name, f) {
		t.FailNow()
	}
}

// TestStorageFaults kills each daemon of a node in a three-node cluster, then takes quorum away.
func TestStorageFaults(t *testing.T) {
	prereq.Long(t)
	r := newSANRig(t, 3)
	r.form(t, r.QEMUClusterConf(""), "cmand")
	victim := r.Host("host3")
	r.step(t, "lvmlockd is restarted and keeps its locks", func(t *testing.T) {
		r.sh(t, victim, "lvcreate -n held -L 8M vg; kill -9 $(pidof lvmlockd)")
		r.sh(t, r.host1, "fails 'locked by other host' lvchange -aey vg/held")
		r.await(t, victim, "lvmlockctl -i | grep 'LK LV ex'")
		r.sh(t, r.host1, "fails 'locked by other host' lvchange -aey vg/held")
		r.sh(t, victim, "lvchange -an vg/held")
		r.sh(t, r.host1, "lvchange -aey vg/held; lvchange -an vg/held")
	})
	for _, daemon := range []string{"dlm_controld", "corosync", "cmand"} {
		r.step(t, "a node without "+daemon+" is fenced", func(t *testing.T) {
			r.sh(t, victim, "lvchange -aey vg/held")
			verify := r.startWriter(t, victim, daemon+"-writes")
			r.sh(t, victim, "pid=$(pidof "+daemon+"); (sleep 2; kill -9 $pid) >/dev/null 2>&1 &")
			r.await(t, r.host1, "lvchange -aey vg/held")
			if victim.On() {
				t.Fatal("host1 got the lock of host3, which is still running")
			}
			verify(r.host2)
			r.sh(t, r.host1, "lvchange -an vg/held")
			r.boot(t, victim)
			verify(victim)
		})
	}
	r.step(t, "locks are held without quorum", func(t *testing.T) {
		verify := r.startWriter(t, victim, "quorum-writes")
		r.check(t, victim.PowerOff())
		r.check(t, r.host2.PowerOff())
		r.sh(t, r.host1, "(cat /gfs/quorum-writes; touch /run/granted) >/dev/null 2>&1 &")
		r.await(t, r.host1, "dlm_tool ls | grep -E 'wait (quorum|fencing)' && clustat | grep Inquorate")
		r.sh(t, r.host1, "test ! -e /run/granted")
		// Startup fencing would wait for the lab's long post_join_delay.
		r.sh(t, r.host1, "(until clustat -Q && fence_node "+victim.ClusterName()+"; do sleep 2; done) >/dev/null 2>&1 &")
		r.boot(t, r.host2)
		verify(r.host1)
		verify(r.host2)
	})
	r.fsck(t)
}

// TestStorageFenceSCSI splits a cluster whose only fence device is the shared disk. The nodes
// have no <unfence>, so they register by themselves.
func TestStorageFenceSCSI(t *testing.T) {
	prereq.Long(t)
	r := newSANRig(t, 2)
	for _, h := range r.Hosts {
		// tgtd implements PREEMPT (-P), but not the PREEMPT AND ABORT (-A) that the agent sends.
		r.check(t, h.WriteFile("/root/sg_persist", "#!/bin/bash\nexec sg_persist \"${@/#-A/-P}\"\n", 0o755))
	}
	config := regexp.MustCompile(`(?s)<fencedevice .*</fencedevices>`).ReplaceAllString(r.QEMUClusterConf(`<rm inquorate_timeout="10"/>`),
		fmt.Sprintf(`<fencedevice name="disk" agent="fence_scsi" devices=%q sg_persist_path="/root/sg_persist" power_timeout="120"/></fencedevices>`, SharedDisk))
	r.form(t, strings.NewReplacer(`"power-host1"`, `"disk" delay="300"`, `"power-host2"`, `"disk"`).Replace(config), "cmand")
	r.sh(t, r.host1, "sg_persist -k "+SharedDisk+" | grep '2 registered'")
	const write = "dd if=/dev/zero of=/dev/vg/held bs=4k count=1 oflag=direct conv=nocreat"
	r.sh(t, r.host2, "lvcreate -n held -L 8M vg; "+write)
	verify := r.startWriter(t, r.host2, "journal")
	r.check(t, r.host2.Cut(t.Context(), Cluster))
	r.await(t, r.host1, "lvchange -aey vg/held")
	r.sh(t, r.host1, "sg_persist -k "+SharedDisk+" | grep '1 registered'; "+write)
	r.sh(t, r.host2, "fails 'error writing' "+write)
	verify(r.host1)

	r.check(t, r.host2.PowerOff())
	r.check(t, r.host2.Mend(t.Context(), Cluster))
	r.boot(t, r.host2)
	r.sh(t, r.host2, "echo unfenced >>/gfs/journal; sync /gfs/journal")
	r.fsck(t)
}

// BenchmarkDLMAnswer measures the time from the confirmed power-off to the exit of DLM's
// fence program. It uses namespace hosts, which run at native speed, and takes dlm_controld's part.
func BenchmarkDLMAnswer(b *testing.B) {
	l := start(b, 2, programs(b)...)
	survivor, victim := l.Hosts[0], l.Hosts[1]
	benchCluster(b, l.Hosts, "")
	results := samples{}
	for b.Loop() {
		must(b, victim.Ensure(b.Context(), "cmand"))
		awaitOnEach(b, "fence_tool ls | grep 'member count *2'", survivor, victim)
		cut := time.Now()
		must(b, victim.PowerOff())
		eventually(b, time.Minute, "fencing begins", func() string {
			if len(l.PowerEvents(cut)) == 0 {
				return "the power switch got no request"
			}
			return ""
		})
		run(b, survivor, "sh", "-c", "echo node=2 | cmand storage fence")
		answered, events := time.Now(), l.PowerEvents(cut)
		off := slices.IndexFunc(events, func(e PowerEvent) bool { return e.Host == victim.Name && e.Answer == "power:0" })
		if off < 0 || events[off].At.After(answered) {
			b.Fatalf("DLM got its answer before the power was confirmed off: %+v", events)
		}
		results.add("answer-ms", answered.Sub(events[off].At).Seconds()*1000)
		eventually(b, time.Minute, victim.Name+" has booted", func() string {
			if out, err := victim.Run(b.Context(), "virsh", "uri"); err != nil || out.Exit != 0 {
				return fmt.Sprint("libvirtd does not answer; error: ", err)
			}
			return ""
		})
	}
	results.report(b)
}
