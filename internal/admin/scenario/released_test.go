package scenario

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// changedDecisions lists the released scenarios that fail because a decision was changed on purpose. CHANGELOG.md
// names each change under the release that made it, because users must update their own files.
var changedDecisions = []struct{ release, change, files string }{
	{"0.2.0", "placement prefers the node with the fewest services", `0.1.0/dependency_chain 0.1.0/dependency_fails
		0.1.0/drain_with_nowhere 0.1.0/fence_pending_blocks 0.1.0/fencer_dies_too 0.1.0/locked 0.1.0/machine_dies
		0.1.0/minority_stops 0.1.0/node_maintenance 0.1.0/quorum_returns 0.1.0/recovery_disable 0.1.0/removed
		0.1.0/removed_while_down 0.1.0/slots 0.1.0/ties_by_id 0.1.0/two_nodes_rejoin`},
	{"0.2.0", "enable by domain of a running service succeeds", "0.1.0/requests"},
	{"0.2.0", "fencing is verified after a wait", "0.1.0/cmand_restarts"},
	{"0.2.0", "a removed VM stays listed while a lost node may run it", "0.1.0/update"},
	{"0.3.0", "enable, disable, freeze and lock survive quorum loss", "0.1.0/node_removed_with_frozen 0.1.0/quorum 0.2.0/locked 0.2.0/quorum_returns"},
	{"0.3.0", "recovery waits longer after fabric fencing", "0.2.0/unfence 0.2.0/unfence_unknown"},
	{"0.4.0", "a node with a quorum device waits only if it has missed a change", "0.3.0/quorum_device"},
	{"0.5.0", "a repeated drain waits for the same result", "0.1.0/drain 0.2.0/drain 0.3.0/drain"},
	{"0.5.0", "an undrain waits for all failbacks, and fails if one fails", "0.2.0/drain_ends_badly 0.2.0/undrain_later 0.3.0/drain_ends_badly 0.3.0/undrain_later"},
	{"0.5.0", "fault_fencing repeats a failed stop before it fences", "0.4.0/fault_fencing"},
	{"0.6.0", "the loser of a two_node split waits before it fences", "0.4.0/protection_with_exclusive_dependant"},
	{"0.6.0", "a host shutdown shuts down frozen VMs", "0.2.0/shutdown_freeze 0.3.0/shutdown_freeze"},
	{"0.8.0", "fault_fencing does not follow a requested stop", "0.5.0/fault_fencing"},
	{"0.8.0", "a service is retried only if it has lacked a device or a link", "0.7.0/service_guarded"},
	{"0.9.0", "a VM is not failed if the result of its migration is unknown", `0.1.0/libvirt_does_not_answer
		0.3.0/libvirt_does_not_answer 0.5.0/libvirt_does_not_answer`},
	{"0.9.0", "a service without an exclusive disk is retried", "0.8.0/service_guarded 0.8.0/service_retry"},
	{"0.12.0", "a guest with host-passthrough does not migrate to another CPU", "0.5.0/same_cpu"},
	{"0.12.0", "with two_node, a node that starts alone waits for its peer", `0.1.0/boot_after_fence 0.1.0/boot_alone
		0.1.0/boot_together 0.3.0/boot_after_fence 0.5.0/peer_joins_before_a_start`},
	{"0.12.0", "an update does not repeat a stop in progress", "0.2.0/meanwhile 0.3.0/meanwhile 0.5.0/meanwhile"},
	{"0.12.0", "shutdown_policy=migrate applies to a stop of cmand", "0.2.0/shutdown_migrate"},
	{"0.12.0", "a node with room comes first", "0.3.0/rebalance_and_protection"},
}

// The files in testdata/RELEASE stand for users' scenarios, and must never be edited. Each is stored under the first
// release that had it with this content.
func TestReleasedScenarios(t *testing.T) {
	files, err := filepath.Glob("testdata/*/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no scenarios: %v", err)
	}
	changed := map[string]string{}
	for _, c := range changedDecisions {
		for name := range strings.FieldsSeq(c.files) {
			changed["testdata/"+name+".txt"] = "since " + c.release + ", " + c.change
		}
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		_, err = feed(t, &Script{World: &World{}}, string(text))
		if err == nil {
			_, err = feed(t, &Script{World: &World{}}, withAliases(string(text)))
		}
		switch change := changed[file]; {
		case change == "" && err != nil:
			t.Errorf("%s: %v", file, err)
		case change != "" && (err == nil || !strings.Contains(err.Error(), "unexpected output")):
			t.Errorf("%s: %v; want unexpected output, because %s", file, err, change)
		}
		delete(changed, file)
	}
	for file := range changed {
		t.Errorf("changedDecisions names %s, which does not exist", file)
	}
}

func withAliases(script string) string {
	for name, alias := range aliases {
		script = strings.ReplaceAll(script, "\n"+name+" ", "\n"+alias+" ")
		script = strings.ReplaceAll(script, "\n"+name+"\n", "\n"+alias+"\n")
	}
	return script
}
