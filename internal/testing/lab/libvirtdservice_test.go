package lab

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

const libvirtdScript = `#!/bin/sh
case $1 in
start) pgrep -x libvirtd || /etc/rc.boot libvirtd ;;
stop) while pkill -x libvirtd; do sleep 0.2; done ;;
status) pgrep -x libvirtd || exit 3 ;;
esac </dev/null >/dev/null 2>&1
`

// TestStorageLibvirtdService starts a cluster in which a service of each node starts libvirtd, as is
// usual on DRBD. libvirtd is stopped on host1. On host2 it runs, until the service's initial stop.
func TestStorageLibvirtdService(t *testing.T) {
	prereq.Long(t)
	l := start(t, 2, programs(t)...)
	host1, host2 := l.Hosts[0], l.Hosts[1]
	var domains, services string
	for _, h := range l.Hosts {
		domains += fmt.Sprintf(`<failoverdomain name="%s" restricted="1"><failoverdomainnode name="%s"/></failoverdomain>`, h.Name, h.ClusterName())
		services += fmt.Sprintf(`<service name="%s" domain="%[1]s"><script ref="libvirtd"/></service>`, h.Name)
	}
	rm := `<rm><failoverdomains>` + domains + `</failoverdomains><resources><script name="libvirtd" file="/root/libvirtd.sh"/></resources>` +
		services + `<vm name="vm1" xmlfile="/root/vm1.xml"/></rm></cluster>`
	for _, h := range l.Hosts {
		run(t, h, "virsh", "capabilities") // a new libvirtd probes QEMU first
		must(t, h.WriteFile("/root/libvirtd.sh", libvirtdScript, 0o755))
		must(t, h.WriteFile("/root/vm1.xml", `<domain type="qemu"><name>vm1</name><memory unit="MiB">16</memory><os><type arch="x86_64" machine="pc">hvm</type></os></domain>`, 0o644))
		must(t, h.WriteFile(confFile, strings.NewReplacer("</cluster>", rm, `token="2000"`, `token="5000"`).Replace(Article{Version: 1}.Text(l.Hosts)), 0o640))
	}
	run(t, host1, "/root/libvirtd.sh", "stop")
	for _, h := range l.Hosts {
		must(t, h.Start(t.Context(), "cmand"))
	}
	for _, h := range l.Hosts {
		awaitService(t, time.Minute, "service:"+h.Name, "started "+h.ClusterName(), host1)
	}
	awaitScript(t, host1, "clustat -s vm:vm1 | grep started")
	const count = "virsh list --name | grep -c vm1"
	if got := try(t, host1, "sh", "-c", count).Stdout + try(t, host2, "sh", "-c", count).Stdout; got != "1\n0\n" && got != "0\n1\n" {
		t.Errorf("the hosts run %q copies of vm1; want one in all", got)
	}
}
