package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Each resource is held against its agent's metadata.
func TestCheckResources(t *testing.T) {
	text := `<cluster name="a" config_version="1">
<clusternodes><clusternode name="node1" nodeid="1"/></clusternodes>
<rm>
<resources><fs name="a"/>
<ip address="10.0.0.9"/>
<foo/></resources>
<service name="s"><ip ref="10.0.0.9" sleeptime="2"/>
<fs ref="b"/>
<script name="x" file="/x" fil="1"/></service>
<service name="t"><ip ref="10.0.0.9"/>
<script name="y" file="/x"/></service>
<service name="u"><drbd name="a" resource="a"/>
<lvm name="b" vg_name="c" self_fence="1"/></service>
<service name="v"><ip address="10.0.0.9/24"/>
<ip address="10.0.0.900" __independant_subtree="1"/></service>
<service name="w"><script name="z" file="/z" __independent_subtree="1" __max_restarts="3">
<action name="monitor" interval="5"/><action name="staus" interval="5"/></script>
<fs name="f" device="/dev/f" mountpoint="/f" fstype="gfs2"/></service>
</rm>
</cluster>
`
	got := checked(t, text, nil, "check", "c")
	for _, want := range []string{
		`c:4:12: warning: <fs> lacks the required attribute mountpoint and will not start`,
		`c:6:1: warning: unknown resource type <foo>; a service that uses it will not start`,
		`c:7:38: warning: sleeptime is ignored on a reference; set it where ip "10.0.0.9" is defined`,
		`c:8:5: warning: <resources> has no <fs> named "b"; the service will not start`,
		`c:9:28: warning: attribute fil is not supported by the script agent`,
		`c:10:23: warning: ip "10.0.0.9" is referenced too many times (maximum 1); this ip and its child resources are ignored`,
		`c:11:18: warning: file "/x" is already used by script "x"; the service will not start`,
		`c:14:23: warning: 10.0.0.9 is already used by ip "10.0.0.9"`,
		`c:15:5: error: "10.0.0.900" is not an IP address; expected a value such as 192.0.2.10 or 192.0.2.10/24`,
		`c:15:26: warning: unknown attribute __independant_subtree; expected one of __independent_subtree, __enforce_timeouts, __max_failures, __failure_expire_time, __max_restarts, __restart_expire_time`,
		`c:16:72: warning: __max_restarts has no effect without __restart_expire_time`,
		`c:17:9: warning: action monitor is ignored; use action status to configure health checks`,
		`c:17:46: warning: the agent for script has no action "staus"`,
		`c:18:1: error: fstype "gfs2" is not supported by <fs>; the resource will not start`,
	} {
		if !strings.Contains(got.stdout, want+"\n") {
			t.Errorf("check does not say %s; it says\n%s", want, got.stdout)
		}
	}
	// A second sentence follows if drbd-utils is installed, whose agent needs ocf-shellfuncs.
	if !strings.Contains(got.stdout, "c:12:19: warning: <drbd> will not start until its agent is installed in /usr/share/cluster") {
		t.Errorf("check does not name the missing agent; it says\n%s", got.stdout)
	}
	if got.exit != 1 {
		t.Errorf("invalid values are accepted: %+v", got)
	}
}

func TestCheckResourceValues(t *testing.T) {
	for element, want := range map[string]string{
		`<ip address="10.0.0.9/255.255.255.0"/>`:                                    "",
		`<ip address="10.0.0.9/255.0.255.0"/>`:                                      "is not an IP address",
		`<ip address="fd00::9/255.255.255.0"/>`:                                     "is not an IP address",
		`<oralistener name="L" home="/u01" user="oracle"/>`:                         "",
		`<script name="x" file="/etc/init.d/x start"/>`:                             "use a wrapper script",
		`<script name="x" file="/x"><action name="status" intervall="5"/></script>`: "unknown attribute intervall",
		`<action name="status" intervall="5"/>`:                                     "unknown attribute intervall",
		`<fs name="x" mountpoint="/x" device="LABEL=x" options="rw,noatime"/>`:      "",
		`<fs name="x" mountpoint="/x" device="dev/x"/>`:                             "is not a device name",
		`<netfs name="x" mountpoint="/x" host="h" export="/x" options="rw, hard"/>`: "commas only",
		`<clusterfs name="x" mountpoint="/x" device="/dev/x" fstype="gfs"/>`:        "GFS version 1",
	} {
		got := checked(t, `<cluster name="a" config_version="1"><clusternodes><clusternode name="node1" nodeid="1"/></clusternodes><rm><service name="s">
`+element+`</service></rm></cluster>`, nil, "check", "c").stdout
		if want == "" && strings.Contains(got, "c:2:") || want != "" && strings.Count(got, want) != 1 {
			t.Errorf("%s: want %q, got\n%s", element, want, got)
		}
	}
}

// An agent that holds up all that asks for metadata is named, once.
func TestCheckNamesAHungAgent(t *testing.T) {
	h := node1(t)
	h.Resources = t.TempDir()
	file := filepath.Join(h.Resources, "site.sh")
	if err := os.WriteFile(file, []byte("#!/bin/sh\nyes\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	got := checkedOn(t, h, fine, nil, "check", "c")
	if want := "c: warning: " + file + " meta-data did not finish"; strings.Count(got.stdout, want) != 1 || got.exit != 0 {
		t.Errorf("check does not say %q once: %+v", want, got)
	}
}
