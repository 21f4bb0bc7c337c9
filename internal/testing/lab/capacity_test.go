package lab

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// TestSurvivorTooSmall leaves each host 100 MiB for VMs, two of which need 60 MiB. The doctor
// must predict the shortage, and after a power cut the VM must wait until there is room.
func TestSurvivorTooSmall(t *testing.T) {
	prereq.Long(t)
	l := start(t, 2, programs(t)...)
	host1, host2 := l.Host("host1"), l.Host("host2")
	name1, name2 := host1.ClusterName(), host2.ClusterName()
	var system syscall.Sysinfo_t
	if err := syscall.Sysinfo(&system); err != nil {
		t.Fatal(err)
	}
	rm := fmt.Sprintf(`<rm placement="memory" memory_reserve="%d"><vm name="db" autostart="0"/><vm name="dns" autostart="0"/>
<vm name="web" autostart="0" xmlfile="/run/web.xml"><action name="stop" timeout="1"/></vm></rm></cluster>`, uint64(system.Totalram)*uint64(system.Unit)>>20-100)
	files := map[string]string{confFile: strings.NewReplacer("</cluster>", rm, `token="2000"`, `token="5000"`).Replace(Article{Version: 1}.Text(l.Hosts))}
	for name, mib := range map[string]int{"db": 60, "web": 60, "dns": 32} {
		files["/run/"+name+".xml"] = fmt.Sprintf(`<domain type='qemu'><name>%s</name><memory unit='MiB'>%d</memory><os><type arch='x86_64' machine='pc'>hvm</type></os></domain>`, name, mib)
	}
	for _, h := range l.Hosts {
		for path, text := range files {
			if err := h.WriteFile(path, text, 0o640); err != nil {
				t.Fatal(err)
			}
		}
	}
	run(t, host1, "virsh", "define /run/db.xml; define /run/dns.xml")
	run(t, host2, "virsh", "capabilities") // a new libvirtd probes QEMU first
	for _, h := range l.Hosts {
		if err := h.Start(t.Context(), "cmand"); err != nil {
			t.Fatal(err)
		}
	}
	(&story{Lab: l, host1: host1, host2: host2}).awaitMembers(t, time.Minute, l.Hosts...)
	await := func(command, want string) {
		t.Helper()
		eventually(t, 3*time.Minute, want, func() string {
			if out := try(t, host1, "sh", "-c", command); !strings.Contains(out.Stdout, want) {
				return command + " prints " + out.Stdout + out.Stderr
			}
			return ""
		})
	}
	await("clustat | grep -c disabled", "3")
	run(t, host1, "clusvcadm", "-e", "vm:db", "-m", name1)
	run(t, host1, "clusvcadm", "-e", "vm:dns", "-m", name1)
	await("clusvcadm --rebalance --dry-run", "migrate vm:db from "+name1+" to "+name2)
	wantOutput(t, host1, "clusvcadm --rebalance", "vm:db moved from "+name1+" to "+name2+"\nSuccess: 1 live migration")
	wantOutput(t, host1, "clusvcadm --rebalance", "Success: 0 live migrations")
	await("clustat --json -s vm:web", `"memory_mib": 60`)
	wantOutput(t, host2, "clusvcadm -e vm:web", "running on "+name1)
	shortage := "it needs 60 MiB and " + name1 + " has 8 MiB free"
	await("cmand doctor", "If "+name2+" fails, vm:db cannot restart: "+shortage+".")
	wantOutput(t, host1, "echo capacity | cmand simulate --sizes", name2+": 0 MiB of 100 MiB")

	if err := host2.PowerOff(); err != nil {
		t.Fatal(err)
	}
	await("clustat --json -s vm:db", shortage)
	wantOutput(t, host1, "virsh list --name | sort | xargs echo running", "running dns web\n")
	run(t, host1, "clusvcadm", "-d", "vm:web")
	await("virsh list --name | sort | xargs", "db dns\n")
}
