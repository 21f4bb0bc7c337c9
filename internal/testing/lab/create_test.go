package lab

import (
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// startCmand replaces systemctl on the lab's hosts, which have no systemd.
const startCmand = `#!/bin/sh
[ "$*" != "start cmand.service rgmanager.service" ] || exec /etc/rc.boot cmand
`

// TestCreateCluster creates a cluster and adds a node, each from a cluster.conf that was written manually.
func TestCreateCluster(t *testing.T) {
	prereq.Long(t)
	s := &story{Lab: start(t, 3, programs(t)...)}
	host1, two, began := s.Hosts[0], s.Hosts[:2], time.Now()
	for _, h := range s.Hosts {
		if err := h.WriteFile("/usr/sbin/systemctl", startCmand, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	write := func(file string, hosts []*Host) {
		t.Helper()
		text := strings.Replace(Article{Version: 1}.Text(hosts), `post_join_delay="6"`, `post_join_delay="300"`, 1)
		text = strings.ReplaceAll(text, "<fence>", `<fence><method name="dump"><device name="kdump"/></method>`)
		text = strings.Replace(text, "<fencedevices>", `<fencedevices><fencedevice name="kdump" agent="fence_kdump" timeout="1"/>`, 1)
		if err := host1.WriteFile(file, text, 0o640); err != nil {
			t.Fatal(err)
		}
	}

	write("/root/cluster.conf", two)
	run(t, host1, "ccs_sync", "-f", "/root/cluster.conf")
	run(t, host1, "ccs", "--startall")
	awaitNodes(t, two, "host1 host2", "votes 2 of 2, quorum 1, 2Node Quorate")
	key := s.keys(t, two...)

	write(confFile, s.Hosts)
	run(t, host1, "ccs", "--sync", "--activate")
	run(t, host1, "ccs", "-h", s.Hosts[2].ClusterName(), "--start")
	awaitNodes(t, s.Hosts, "host1 host2 host3", "votes 3 of 3, quorum 2, Quorate")
	if s.keys(t, s.Hosts...) != key {
		t.Error("adding a node changed the key")
	}

	run(t, host1, "sh", "-c", "ccs_config_dump | sed '2s/version=.2/&0/' >/root/next.conf && ccs_sync -f /root/next.conf && cman_tool version -r")
	if dump := run(t, host1, "ccs_config_dump"); !strings.Contains(dump, `config_version="20"`) {
		t.Errorf("version 20 is not active:\n%s", dump)
	}
	s.notFenced(t, began)

	if out := run(t, host1, "fence_check"); strings.Count(out, "method 1: not tested") != 3 {
		t.Errorf("fence_check with fence_kdump:\n%s", out)
	}
	s.failOverOCFService(t)
}

// failOverOCFService runs a stock OCF agent, and follows its failures in the RHCS log files.
func (s *story) failOverOCFService(t *testing.T) {
	host1, host2, host3 := s.Hosts[0], s.Hosts[1], s.Hosts[2]
	logged := func(h *Host, daemon string, lines ...string) {
		t.Helper()
		for _, line := range lines {
			eventually(t, 2*time.Minute, h.Name+" logs "+line, func() string {
				if text, _ := h.ReadFile("/var/log/cluster/" + daemon + ".log"); !strings.Contains(text, " "+daemon+" "+line) {
					return "the log is:\n" + text
				}
				return ""
			})
		}
	}
	run(t, host1, "sh", "-ec", `ccs --addservice app autostart=0; ccs --addsubservice app Dummy name=d state=/run/d.state
		ccs --addaction d status interval=1; ccs --setrm status_poll_interval=1; ccs --addlogging name=rgmanager debug=on; ccs --sync --activate`)
	eventually(t, time.Minute, "the service is enabled", func() string {
		if err := try(t, host1, "clusvcadm", "-e", "app").Err(); err != nil {
			return err.Error()
		}
		return ""
	})
	run(t, host1, "clusvcadm", "-r", "app", "-m", host3.ClusterName())
	logged(host1, "rgmanager", "Service service:app is stopped\n", "Service service:app is now running on member 3\n")
	run(t, host3, "rm", "/run/d.state")
	logged(host3, "rgmanager", `status on Dummy "d" returned 7`, "Service service:app is recovering\n", "Recovering failed service service:app\n")
	eventually(t, time.Minute, "the service has recovered", func() string {
		if out := run(t, host3, "clustat", "-s", "app"); !strings.Contains(out, "started") {
			return out
		}
		return ""
	})

	if err := host3.PowerOff(); err != nil {
		t.Fatal(err)
	}
	victim := host3.ClusterName()
	logged(host1, "fenced", "fencing node "+victim+"\n", "fence "+victim+" dev 0.0 agent fence_kdump result: error from agent")
	logged(host1, "rgmanager", "Taking over service service:app from down member "+victim+"\n", "event what=")
	logged(host2, "rgmanager", "State change: "+victim+" DOWN\n")
}
