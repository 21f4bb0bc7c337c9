package lab

import (
	"fmt"
	"strings"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// TestOnlyTheClusterMigrates has virsh migrate a managed VM of an RHCS file. libvirt's cleanup after each refusal must
// spare the guest's UEFI variables and TPM on both hosts.
func TestOnlyTheClusterMigrates(t *testing.T) {
	prereq.Long(t)
	c := newVMCluster(t)
	host1, host2 := c.host1, c.host2
	c.vms = `<vm name="win" autostart="0" migrate_options="--unsafe"/>`
	c.form(t)
	guest := installStatefulGuest(t, host1)
	enable(t, host1, "win")
	migrate := func(options string, to *Host) string {
		return fmt.Sprintf("virsh migrate --unsafe %s win qemu+ssh://%s/system", options, to.ClusterName())
	}
	refused := func(from, to *Host) {
		t.Helper()
		run(t, from, "clusvcadm", "--sync", "vm:win")
		remedy := "clusvcadm --migrate vm:win -m " + to.ClusterName()
		for _, options := range []string{"--live", "--live --persistent --undefinesource"} {
			wantFailure(t, from, migrate(options, to), remedy)
		}
		// virt-ssh-helper can drop the reply to the closing of a connection. With --p2p, libvirt then reports
		// "End of file while reading data" instead of the first error, so the refusal is read from the target's log.
		logged := func() int { return strings.Count(run(t, to, "cat", "/var/log/libvirtd.log"), remedy) }
		for _, options := range []string{"--live --p2p", "--p2p --tunnelled"} {
			before := logged()
			wantFailure(t, from, migrate(options, to))
			if logged() == before {
				t.Fatalf("%s has logged no refusal of virsh migrate %s", to.Name, options)
			}
		}
	}

	refused(host1, host2)
	guest.write(t, host1, "after the refusals")
	run(t, host1, "clusvcadm", "--migrate", "vm:win", "-m", host2.ClusterName())
	guest.write(t, host2, "after the cluster's migration")
	shell(t, host2, migrate("--offline --persistent", host1))
	refused(host2, host1)
	guest.wantNoFurtherBoot(t, c.Hosts...)

	must(t, host2.PowerOff())
	guest.awaitWrite(t, host1, "after a failover to the host that has refused")
	c.awaitMembers(t, vmDeadline, c.Hosts...)
	shell(t, host1, "ccs --releasevm win && "+migrate("--live --persistent --undefinesource --p2p --tunnelled", host2))
	guest.write(t, host2, "after the migration of the released VM")
	guest.wantNoFurtherBoot(t, c.Hosts...)
}

// TestEmigratedVMReturns migrates a guarded VM out of the cluster and back, on a LUN without shared locks.
func TestEmigratedVMReturns(t *testing.T) {
	prereq.Long(t)
	p := newToolPair(t, 3)
	p.form(t)
	run(t, p.host1, "clusvcadm", "-e", "vm:web")
	p.wantOnlyOn(t, "web", p.host1, 1)
	wantFailure(t, p.host1, migrateTo("web", p.host2), "clusvcadm --migrate vm:web")
	p.wantOnlyOn(t, "web", p.host1, 1)
	p.emigrate(t)
}
