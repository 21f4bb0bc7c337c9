package lab

import (
	"os"
	"strings"
	"testing"
	"time"
)

// exportService exports a file system over NFS. The real exportfs maintains the export table.
// Not every kernel has an NFS server, so two parts are substitutes: the file with the server's
// thread count, and the server itself. The user-space server nfs-ganesha serves the same
// directory.
const exportService = `<service name="nfs" autostart="0" recovery="relocate">
  <fs name="nfs" device="/dev/mapper/nfs" mountpoint="/srv/nfs" fstype="ext4" force_unmount="1">
    <nfsexport name="nfs">
      <nfsclient name="lan" target="192.168.10.0/24" options="ro"/>
    </nfsexport>
  </fs>
  <ip address="192.168.10.53/24"/>
  <script name="ganesha" file="/etc/init.d/ganesha"/>
</service>
`

// Without CAP_SYS_RESOURCE, nfs-ganesha 6 starts only with Allow_Set_Io_Flusher_Fail. Version 4 ignores that option.
const ganeshaConf = `NFS_CORE_PARAM { Protocols = 4; Enable_NLM = false; Enable_RQUOTA = false; Allow_Set_Io_Flusher_Fail = true; }
NFSv4 { Graceless = true; RecoveryBackend = fs; UseGetpwnam = true; DomainName = example.com; }
EXPORT { Export_Id = 1; Path = /srv/nfs; Pseudo = /srv/nfs; Access_Type = RO; SecType = sys; FSAL { Name = VFS; } }
`

const ganeshaScript = `#!/bin/sh
runs() { kill -0 $(cat /run/ganesha.pid) 2>/dev/null; }
case $1 in
start) runs || { mkdir -p /run/ganesha /var/lib/nfs/ganesha; ganesha.nfsd -f /etc/ganesha/lab.conf -L /var/log/ganesha.log -p /run/ganesha.pid; } ;;
stop)
	runs || exit 0
	kill $(cat /run/ganesha.pid)
	while runs; do sleep 0.1; done ;;
status) runs ;;
esac
`

// exports checks that clients can read a file through the service's address, first on one host
// and then on the other.
func (s *story) exports(t *testing.T) {
	for _, h := range s.Hosts {
		shell(t, h, "mount -t tmpfs nfsd /proc/fs/nfsd && echo 8 >/proc/fs/nfsd/threads")
		if err := h.WriteFile("/etc/ganesha/lab.conf", ganeshaConf, 0o644); err != nil {
			t.Fatal(err)
		}
		if err := h.WriteFile("/etc/init.d/ganesha", ganeshaScript, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	run(t, s.host1, "clusvcadm", "-e", "service:nfs", "-m", s.host1.ClusterName())
	s.exported(t, s.host1)
	run(t, s.host1, "clusvcadm", "-r", "service:nfs", "-m", s.host2.ClusterName())
	if got, want := neighbour(t, "192.168.10.53"), strings.TrimSpace(run(t, s.host2, "cat", "/sys/class/net/eth0/address")); got != want {
		t.Errorf("before it asks again the client has %s for the address, and host2 has %s", got, want)
	}
	s.exported(t, s.host2)
	run(t, s.host1, "clusvcadm", "-d", "service:nfs")
	s.exported(t, nil)
}

// exported checks that only the given host exports the directory, and that clients can read
// it.
func (s *story) exported(t *testing.T, by *Host) {
	t.Helper()
	for _, h := range s.Hosts {
		table := run(t, h, "exportfs", "-s")
		if listed := strings.Contains(table, "/srv/nfs  192.168.10.0/24("); listed != (h == by) {
			t.Errorf("%s exports\n%s", h.Name, table)
		}
	}
	if by == nil {
		return
	}
	eventually(t, time.Minute, "a client reads the file", func() string {
		if out := you(t, "nfs-cat 'nfs://192.168.10.53/srv/nfs/file?version=4' 2>&1"); out.Stdout != "for any node\n" {
			return out.Stdout
		}
		return ""
	})
}

// neighbour returns the MAC address of ip in the rack's neighbor table, which clients use.
func neighbour(t *testing.T, ip string) string {
	t.Helper()
	table, err := os.ReadFile("/proc/net/arp")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(table)) {
		if f := strings.Fields(line); f[0] == ip {
			return f[3]
		}
	}
	return ""
}
