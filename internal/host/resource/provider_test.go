package resource

import (
	"os"
	"strings"
	"testing"
)

// The distribution's agents run without a wrapper, and only recurring checks have an interval.
func TestInstalledOCFAgents(t *testing.T) {
	if !apart(t, `mount -t tmpfs none /run; cd /usr/lib/ocf/resource.d; mkdir /run/d /run/d/site /run/d/heartbeat; cp heartbeat/symlink /run/d/heartbeat
		sed '1a [ $1 = meta-data ] || echo $1 $OCF_RESKEY_CRM_meta_interval >>/run/calls' heartbeat/Dummy >/run/d/site/Dummy; chmod 755 /run/d/site/Dummy
		cd - >/dev/null; mount --bind /run/d /usr/lib/ocf/resource.d`) {
		return
	}
	agents, _, err := Known(t.Context(), t.TempDir())
	wants(t, "agents", err, "")
	tree, err := parse(agents, `<cluster><rm><resources><heartbeat.symlink name="l" link="/run/link" target="/etc"/></resources>
		<service name="s"><Dummy name="d"><action name="status" interval="7"/></Dummy><heartbeat.symlink ref="l"/></service>
		<service name="bad"><symlink name="m" lnk="/x"/></service></rm></cluster>`)
	wants(t, "parse", err, "")
	if f := tree.Faults; len(f) != 2 || !strings.Contains(f[0].Message, "lnk") || !strings.Contains(f[1].Message, "required attribute link") {
		t.Errorf("faults: %+v", f)
	}
	ctx, service := t.Context(), tree.group("service:s")
	runner := NewRunner(Program{}.Run, &Journal{groups: map[string][]*Record{}})
	wants(t, "start", runner.Start(ctx, service), "")
	if target, _ := os.Readlink("/run/link"); target != "/etc" {
		t.Errorf("the link points to %q", target)
	}
	dummy := service.Children[0]
	wants(t, "status", runner.do(ctx, dummy, "status"), "")
	wants(t, "stop", runner.Stop(ctx, service), "")
	wants(t, "status after the stop", runner.do(ctx, dummy, "status"), "returned 7")
	if calls, _ := os.ReadFile("/run/calls"); string(calls) != "start 0\nmonitor 7000\nstop 0\nmonitor 0\nmonitor 7000\n" {
		t.Errorf("calls:\n%s", calls)
	}
}
