package lab

import (
	"fmt"
	"regexp"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// TestReaddedService removes the only service, starts it manually on host2 and adds it again.
// host1 must not mount the disk until host2 has finished its slow stop.
func TestReaddedService(t *testing.T) {
	prereq.Long(t)
	s := &story{Lab: rack(t, 2, programs(t)...), watches: map[string]*Watch{}}
	s.host1, s.host2 = s.Host("host1"), s.Host("host2")
	if _, err := s.AddVolume(t.Context(), "web", 64<<20); err != nil {
		t.Fatal(err)
	}
	if err := s.PowerOn(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, h := range s.Hosts {
		if err := h.WriteFile("/etc/init.d/web", "#!/bin/sh\n[ ! -e /run/slow ] || sleep 4\n", 0o755); err != nil {
			t.Fatal(err)
		}
	}
	service := fmt.Sprintf(`<failoverdomains><failoverdomain name="one" restricted="1"><failoverdomainnode name=%q/></failoverdomain></failoverdomains>
<service name="web" domain="one"><fs name="d" device="/dev/mapper/web" mountpoint="/srv/web" fstype="ext4"/><script name="web" file="/etc/init.d/web"/></service>`, s.host1.ClusterName())
	text := func(version int, rm string) string {
		return regexp.MustCompile(`(?s)<rm .*</rm>`).ReplaceAllLiteralString(Article{Version: version, Services: true}.Text(s.Hosts), "<rm>"+rm+"</rm>")
	}
	update := func(version int, rm string) {
		if err := s.host1.WriteFile("/root/next.conf", text(version, rm), 0o640); err != nil {
			t.Fatal(err)
		}
		run(t, s.host1, "ccs_tool", "update", "/root/next.conf")
	}
	shell(t, s.host1, "mkfs.ext4 -q /dev/mapper/web")
	s.manage(t, text(1, service))
	awaitService(t, time.Minute, "service:web", "started "+s.host1.ClusterName(), s.host1)
	update(2, "")
	awaitShell(t, s.host1, "! findmnt /srv/web && ! clustat | grep service:web")
	shell(t, s.host2, "mkdir -p /srv/web && mount /dev/mapper/web /srv/web && touch /run/slow")
	update(3, service)
	awaitShell(t, s.host1, "findmnt /srv/web")
	if try(t, s.host2, "findmnt", "/srv/web").Exit == 0 {
		t.Error("the file system is mounted on both hosts")
	}
}
