package daemon_test

import (
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
)

const wrongCPU = "the CPU model is not available"

// predicting runs a test on two nodes with vm:a on node 1. `rm` is the content of <rm>.
func predicting(t *testing.T, rm string, test func(t *testing.T, c *daemontest.Cluster, report func(cluster.NodeID, string))) {
	synctest.Test(t, func(t *testing.T) {
		var faults readinessFaults
		c := daemontest.New(t, 2)
		defer c.Close()
		c.Adjust = faults.adjust
		c.World.Define("a", 1)
		c.Write(config(2, 1, rm), 1, 2)
		c.Start(1, 2)
		c.Pass(15 * time.Second)
		act(t, c, 1, wire.Action{Verb: cluster.Enable, Service: "vm:a", Target: 1}, cluster.Success)
		test(t, c, func(id cluster.NodeID, fault string) {
			faults.set(id, fault)
			c.Node(id).RecheckVM("vm:a")
			c.Pass(10 * time.Second)
		})
		if _, boots := c.World.Running("a"); boots != 1 {
			t.Errorf("the guest has booted %d times", boots)
		}
	})
}

// Each automatic live migration is left to libvirt if the target only predicts a refusal, but not if it lacks a disk.
func TestAutomaticMigrationsDespiteAPrediction(t *testing.T) {
	const domain = `<failoverdomains><failoverdomain name="d" ordered="1"><failoverdomainnode name="node1" priority="2"/>
<failoverdomainnode name="node2" priority="1"/></failoverdomain></failoverdomains>`
	for fault, want := range map[string]cluster.NodeID{wrongCPU: 2, noDisk: 1} {
		t.Run("return after a drain/"+fault, func(t *testing.T) {
			predicting(t, `<vm name="a" autostart="0"/>`, func(t *testing.T, c *daemontest.Cluster, report func(cluster.NodeID, string)) {
				act(t, c, 1, wire.Action{Verb: cluster.Migrate, Service: "vm:a", Target: 2}, cluster.Success)
				act(t, c, 1, wire.Action{Verb: cluster.Drain, Target: 2}, cluster.Success)
				report(2, fault)
				c.Node(1).Act(t.Context(), wire.Action{Verb: cluster.Undrain, Target: 2})
				runs(t, c, "a", want)
			})
		})
		t.Run("failback/"+fault, func(t *testing.T) {
			predicting(t, domain+`<vm name="a" domain="d" autostart="0"/>`, func(t *testing.T, c *daemontest.Cluster, report func(cluster.NodeID, string)) {
				act(t, c, 1, wire.Action{Verb: cluster.Drain, Target: 2}, cluster.Success)
				report(2, fault)
				c.Node(1).Act(t.Context(), wire.Action{Verb: cluster.Undrain, Target: 2})
				c.Pass(5 * time.Second)
				runs(t, c, "a", want)
			})
		})
		t.Run("fault_timeout/"+fault, func(t *testing.T) {
			predicting(t, `<vm name="a" autostart="0" fault_timeout="30"/>`, func(t *testing.T, c *daemontest.Cluster, report func(cluster.NodeID, string)) {
				report(2, fault)
				report(1, lostUplink)
				c.Pass(40 * time.Second)
				runs(t, c, "a", want)
			})
		})
	}
}

// If libvirt confirms the prediction, the VM waits, and returns when its home node is ready.
func TestReturnAfterAPredictedRefusal(t *testing.T) {
	predicting(t, `<vm name="a" autostart="0"/>`, func(t *testing.T, c *daemontest.Cluster, report func(cluster.NodeID, string)) {
		act(t, c, 1, wire.Action{Verb: cluster.Drain, Target: 1}, cluster.Success)
		report(1, wrongCPU)
		c.World.Fail("migrate", "vm:a", true)
		failures := countSent(c, "injected failure")
		c.Node(1).Act(t.Context(), wire.Action{Verb: cluster.Undrain, Target: 1})
		c.Pass(time.Minute)
		if runs(t, c, "a", 2); failures.Load() != 1 {
			t.Errorf("the migration has failed %d times; want once", failures.Load())
		}
		c.World.Fail("migrate", "vm:a", false)
		report(1, "")
		runs(t, c, "a", 1)
	})
}

// A dry run expects libvirt to refuse, unless the guest already runs without what the target lacks.
func TestDryRunOfAPredictedRefusal(t *testing.T) {
	predicting(t, `<vm name="a" autostart="0"/>`, func(t *testing.T, c *daemontest.Cluster, report func(cluster.NodeID, string)) {
		dryRun := wire.Action{Verb: cluster.Migrate, Service: "vm:a", Target: 2, DryRun: true}
		report(2, wrongCPU)
		act(t, c, 1, dryRun, cluster.RunsOnOriginal)
		report(1, wrongCPU)
		act(t, c, 1, dryRun, cluster.Success)
		report(2, hooked)
		act(t, c, 1, dryRun, cluster.Success)
	})
}
