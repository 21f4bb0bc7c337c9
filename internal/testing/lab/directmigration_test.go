package lab

import (
	"strings"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// issueQEMUCertificates gives each host the files of libvirt's TLS. The hosts share one self-made authority.
func issueQEMUCertificates(t testing.TB, hosts []*Host) {
	const prepare = "mkdir -p /etc/pki/qemu; cd /etc/pki/qemu; "
	run(t, hosts[0], "sh", "-ec", prepare+`certtool -p --key-type ecdsa >ca-key.pem; printf 'cn=ca\nca\ncert_signing_key\n' >info
certtool -s --load-privkey ca-key.pem --template info --outfile ca-cert.pem`)
	for _, h := range hosts {
		for _, file := range []string{"/etc/pki/qemu/ca-key.pem", "/etc/pki/qemu/ca-cert.pem"} {
			text, err := hosts[0].ReadFile(file)
			must(t, err)
			must(t, h.WriteFile(file, text, 0o644))
		}
		run(t, h, "sh", "-ec", prepare+`certtool -p --key-type ecdsa >server-key.pem
printf 'cn=%s\ndns_name=%s\ntls_www_server\ntls_www_client\nsigning_key\nencryption_key\n' "$0" "$0" >info
certtool -c --load-privkey server-key.pem --load-ca-certificate ca-cert.pem --load-ca-privkey ca-key.pem --template info --outfile server-cert.pem
cp server-key.pem client-key.pem; cp server-cert.pem client-cert.pem; chmod -R a+rX /etc/pki/qemu`, h.ClusterName())
	}
}

// TestDirectMigration aborts and completes a migration on each direct path.
func TestDirectMigration(t *testing.T) {
	prereq.Long(t)
	l := newMigrationLab(t,
		memGuest{"tcp", 32, 0, 0, `migration_transport="tcp" migrate_options="--bandwidth 1"`},
		memGuest{"tls", 32, 0, 0, `migration_transport="tls" migrate_options="--bandwidth 1"`})
	issueQEMUCertificates(t, l.Hosts)
	for _, vm := range []string{"tcp", "tls"} {
		t.Run(vm, func(t *testing.T) {
			from, to, wait := l.begin(t, vm)
			awaitTransfer(t, from, vm)
			wantOutput(t, to, "ss -Htnp state established 'sport >= 49152 and sport <= 49215'", to.Address(Public), "qemu")
			parameters := run(t, from, "virsh", "qemu-monitor-command", vm, `{"execute":"query-migrate-parameters"}`)
			if encrypted := strings.Contains(parameters, "libvirt_migrate_tls"); encrypted != (vm == "tls") {
				t.Errorf("QEMU uses TLS: %v; parameters: %s", encrypted, parameters)
			}
			wantOutput(t, to, "clusvcadm --abort vm:"+vm, "Success")
			wait("Failed; service running on original owner", "aborted by root")
			l.wantOn(t, vm, from)
			l.finish(t, vm)
		})
	}
}

// TestDirectMigrationFaults drops the packets of the direct path, before a migration and while the guest is paused.
func TestDirectMigrationFaults(t *testing.T) {
	prereq.Long(t)
	l := newMigrationLab(t, memGuest{"web", 32, 0, 0, `migration_transport="tcp" migrate="pause" migrate_options="--bandwidth 1"`})
	from, to := l.settled(t, "web")
	drop := func() {
		run(t, to, "nft", "add table inet wall; add chain inet wall in { type filter hook input priority 0; }; add rule inet wall in tcp dport 49152-49215 drop")
	}
	drop()
	wantOutput(t, from, "cmand doctor; true", "on the direct path", "open TCP ports 49152 to 49215")
	_, _, wait := l.begin(t, "web")
	wait("Failed; service running on original owner", "open TCP ports")
	run(t, to, "nft", "delete table inet wall")

	_, _, wait = l.begin(t, "web")
	awaitTransfer(t, from, "web")
	drop()
	wait("Failed; service running on original owner")
	wantOutput(t, from, "virsh domstate web", "running")
	wantOutput(t, from, "clustat --history vm:web | grep -c 'no progress for'; true", "0") // the socket's timeout came first
	l.wantOn(t, "web", from)
}
