package lab

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// TestHarmfulUpdates tries changes that would stall the cluster or stop a service. Every
// command refuses them with the same finding, and the service keeps running.
func TestHarmfulUpdates(t *testing.T) {
	prereq.Long(t)
	s := &story{Lab: rack(t, 2, programs(t)...), watches: map[string]*Watch{}}
	s.host1, s.host2 = s.Host("host1"), s.Host("host2")
	if err := s.PowerOn(t.Context()); err != nil {
		t.Fatal(err)
	}
	write := func(h *Host, file, text string) {
		t.Helper()
		if err := h.WriteFile(file, text, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	for _, h := range s.Hosts {
		write(h, "/etc/init.d/web", daemonScript)
	}
	// The cluster starts with a netmtu that its links cannot carry, and a file of many packets.
	active := regexp.MustCompile(`(?s)<rm .*</rm>`).ReplaceAllLiteralString(Article{Version: 1, Services: true}.Text(s.Hosts),
		`<rm><service name="web" autostart="0"><ip address="192.168.10.51/24"/><script name="web" file="/etc/init.d/web"/></service></rm><!--`+strings.Repeat(" padding", 4000)+` -->`)
	active = strings.NewReplacer("<totem ", `<totem netmtu="8000" `, `post_join_delay="6"`, `post_join_delay="60"`).Replace(active)
	s.manage(t, active)
	eventually(t, time.Minute, "the service starts", func() string { // refused until both nodes have probed their services
		if err := try(t, s.host1, "clusvcadm", "-e", "web", "-m", s.host1.ClusterName()).Err(); err != nil {
			return err.Error()
		}
		return ""
	})
	began, before := time.Now(), calls(t, s.host1)

	const file = "/root/next.conf"
	check, update, ccs := []string{"ccs_tool", "check", file}, []string{"ccs_tool", "update", file}, []string{"ccs", "-i", "-h", "localhost", "-f", file, "--setconf", "--activate"}
	version := 1
	expect := func(h *Host, command []string, from, to string, exit int, want string) {
		t.Helper()
		version += 2 // ccs may raise it
		write(h, file, strings.NewReplacer(`config_version="1"`, fmt.Sprintf(`config_version="%d"`, version), from, to).Replace(active))
		if out := try(t, h, command...); out.Exit != exit || !strings.Contains(out.Stdout+out.Stderr, want) {
			t.Errorf("%s: %+v; want exit status %d and %q", to, out, exit, want)
		}
	}
	for _, c := range []struct{ from, to, want string }{
		{`netmtu="8000"`, `netmtu="9000"`, "has MTU 1500"},
		{`nodeid="2"`, `nodeid="70000"`, "expected 1 to 65535"},
		{"192.168.10.51", "192.168.10.511", `"192.168.10.511/24" is`},
		{"192.168.10.51", "192.168.101.51", "no usable interface is in its subnet"},
		{"init.d/web", "init.d/wbe", "/etc/init.d/wbe does not exist"},
		{"</service>", `<teapot name="share"/></service>`, "no agent for <teapot>"},
	} {
		for _, command := range [][]string{check, update, ccs} {
			expect(s.host1, command, c.from, c.to, 1, c.want)
		}
		expect(s.host2, update, c.from, c.to, 1, c.want) // not the service's owner
	}
	for i, command := range [][]string{check, update, ccs} {
		expect(s.host1, command, "</rm>", fmt.Sprintf(`<vm name="typo%d" autostart="0"/></rm>`, i), 0, fmt.Sprintf("warning: vm:typo%d is not defined in libvirt", i))
	}
	if after := calls(t, s.host1); after != before {
		t.Errorf("the service's script was called:\n%s", strings.TrimPrefix(after, before))
	}
	s.notFenced(t, began)
}
