package lab

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/admin/setup"
	"fangnetz/internal/model/timing"
	"fangnetz/internal/testing/prereq"
)

// TestStorageNFSWitness keeps the witness and a guest's image on NFSv4, and restarts the server while one node is
// alone. host1 is also the server.
func TestStorageNFSWitness(t *testing.T) {
	prereq.Long(t)
	const witness = "/srv/images/witness"
	r := newSlowedSANRig(t, 2, 2)
	const rm = `<rm shutdown_policy="migrate" remember_state="1" fault_timeout="60" fault_fencing="1" failback_delay="600">`
	text := strings.Replace(r.QEMUClusterConf(rm+nfsVM+"</rm>"), `post_join_delay="600"`, `post_join_delay="300"`, 1)
	config, err := setup.WithWitness([]byte(text), witness)
	r.check(t, err)
	r.formOnNFS(t, string(config), fmt.Sprintf("modprobe softdog; [ -e %s ] || { truncate -s 1M %[1]s; echo y | mkqdisk -l pair -c %[1]s; }", witness))
	for _, h := range r.Hosts {
		r.await(t, h, `clustat --json | grep '"voting": true'`)
	}
	r.sh(t, r.host2, "clusvcadm -e vm:vm1 -m "+r.host1.ClusterName())
	r.until(t, "the guest writes", func() bool { return len(r.nfsWrites()) > 3 })

	r.check(t, r.host2.PowerOff())
	r.until(t, "host2 is fenced", func() bool { return fenceSuccess.MatchString(r.log(r.host1, "cmand.log")) })
	r.sh(t, r.host1, "rpc.nfsd 0")
	time.Sleep(timing.StorageRestart * time.Duration(r.clock.slowdown))
	r.sh(t, r.host1, fmt.Sprintf("exportfs -f; rpc.nfsd -N 3 -G 10 -L %d 4", *nfsLease))
	before := len(r.nfsWrites())
	r.until(t, "the guest writes again", func() bool { return len(r.nfsWrites()) > before+10 })
	r.sh(t, r.host1, `clustat --json | grep '"voting": true'; clustat -s vm:vm1 | grep started`)

	writes, outage := r.nfsWrites(), 0.0
	for i, w := range writes[1:] {
		if writes[i].boot > 0 { // the log begins with the blank image
			outage = max(outage, w.at-writes[i].at)
		}
	}
	t.Logf("the guest's storage was away for %.0f s on the hosts' clocks", outage)
	if last := writes[len(writes)-1]; last.boot != 1 || outage < timing.StorageRestart.Seconds() {
		t.Errorf("the guest is in boot %d after an outage of %.0f s; want boot 1 after at least %v", last.boot, outage, timing.StorageRestart)
	}
	if log := r.log(r.host1, "cmand.log"); strings.Contains(log, "Quorum Dissolved") {
		t.Error("host1 has lost quorum")
	}
}
