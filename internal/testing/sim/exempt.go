package sim

import (
	"fangnetz/internal/admin/simhost"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// check identifies a check that has exemptions. Its text names the invariant and what counts as
// one evaluation. Periodic checks take a sample every five seconds.
type check string

const (
	i1Start             check = "I1: a start, against each other node"
	i1Unfence           check = "I1: a service that writes again after unfencing, against each other node"
	i3Deadlines         check = "I3: a sample of a node, for all self-stop deadlines"
	i3Killed            check = "I3: a sample of a node that is past the watchdog's deadline"
	i3StopBegun         check = "I3: a sample of a service that runs after the loss of quorum"
	i3Stopped           check = "I3: a sample of a service that runs past the stop deadline"
	i5Monotonic         check = "I5: an activation after an acknowledged update"
	i5Restore           check = "I5: an acknowledged update, unfreeze, unlock or maintenance mode when a system disk is replaced"
	i5OnDisk            check = "I5: a member's cluster.conf at the end"
	i5UpdateKept        check = "I5: an acknowledged update when the cluster is whole again, and at the end"
	i6FailureShown      check = "I6: a sample of a service that still runs after a failed stop"
	i9Reply             check = "I9: a reply"
	i9Success           check = "I9: a reply of Success"
	i9Stopped           check = "I9: a node after Success of a stop or disable"
	i9Ran               check = "I9: Success of a request that starts or moves a service"
	i10Stray            check = "I10: a service that runs on an unlisted node at the end"
	i10Member           check = "I10: a listed node at the end"
	i10Service          check = "I10: a service at the end"
	i10Settled          check = "I10: the activity and state of a service at the end"
	i10Location         check = "I10: the location of a service at the end"
	i10Stopped          check = "I10: a stopped service at the end"
	i10Failed           check = "I10: a failed service at the end"
	i10IdleCluster      check = "I10: a sample of the cluster, for services that could run"
	i10Idle             check = "I10: a sample of a stopped service that could run"
	i11Lifted           check = "I11: an acknowledged unfreeze or unlock"
	i11NewQuorum        check = "I11: a freeze or disable when a quorum forms"
	i11Restore          check = "I11: a freeze or disable when a backup is restored"
	i11Kept             check = "I11: a freeze or disable when its service is whole again"
	i11Operation        check = "I11: a start, graceful stop or migration"
	i12Limits           check = "I12: a start, graceful stop or migration"
	i13Acknowledged     check = "I13: a record that all members have stored"
	i13Restore          check = "I13: an acknowledged record when a backup is restored"
	i13Witnessed        check = "I13: a start of a VM whose record has left a trace on the witness"
	i13Stamp            check = "I13: a new quorum of a pair in which a system disk was replaced"
	i13Start            check = "I13: a start of a VM that has an acknowledged record"
	i13Kept             check = "I13: an acknowledged record when its VM is whole again, and at the end"
	i13Leftover         check = "I13: an outdated copy of a VM at the end"
	i15Record           check = "I15: a sample of a VM that is down, and whose newest record no running cmand has"
	i15Paused           check = "I15: a sample of a paused VM after the last fault"
	i15Stopped          check = "I15: a sample of a stopped VM that has a node, after the last fault"
	i15Rollback         check = "I15: a wait for the stamp's serial by a node that has kept its disk"
	i16Eviction         check = "I16: an eviction for a fault"
	i16EvictedVM        check = "I16: a VM on an evicted node"
	i16EvictedGuest     check = "I16: a guest without a fault on an evicted node"
	i16Stop             check = "I16: a stop of a running VM through libvirtd"
	i17Destroyed        check = "I17: a service that ends without a graceful stop"
	i18Predicted        check = "I18: a request or a crash of a node"
	i18Protection       check = "I18: a started service on a node whose failure is predicted"
	i18Outcome          check = "I18: a predicted failover"
	i18Owner            check = "I18: the node that a dry run names"
	i19Restore          check = "I19: a recorded image when a backup is restored"
	i20Exit             check = "I20: a service that an exiting cmand destroys"
	i20Harm             check = "I20: a VM that is switched off hard, or whose node is fenced"
	i26Armed            check = "I26: a sample of a managed service on a host without an armed watchdog"
	i27Outlasted        check = "I27: harm to a node during or after an outage that ends in time"
	i21OneNode          check = "I21: a reboot by plan, against each other node"
	i21Guest            check = "I21: a VM on a node that is told to reboot"
	ruleRegistered      check = "unfence: a start with fabric fencing"
	ruleNotFabricFenced check = "unfence: a start on a node that its own quorum has cut off"
	rulePlacement       check = "rule: a start or migration, for all placement rules"
	ruleExclusive       check = "rule: a start or migration beside a settled service"
	ruleDrain           check = "rule: a drain that was answered with Success"
	ruleDrainedState    check = "rule: a service after a drain, by the manager's state"
	ruleDrainedHost     check = "rule: a service after a drain, by what runs"
	ruleOutlives        check = "rule: a sample of a service that outlives its dependency"
	ruleSpared          check = "spared: harm to a node that has no fault"
	ruleCause           check = "cause: a stop of a healthy service"
	ruleMaintenance     check = "maintenance: an action in confirmed maintenance mode"
)

// exemption is a situation in which checks accept a violation.
type exemption struct {
	name   string
	from   []check
	reason string
	ends   string
	// applies must have no side effects, because it also runs when nothing is violated.
	applies func(*Sim, subject) bool
	// then is optional. It runs when this is the first exemption in the table that excuses a violation.
	then func(*Sim, subject)
}

// subject is what one evaluation of a check is about. A check sets the fields that its
// exemptions read.
type subject struct {
	quorum cluster.NodeIDs // nodes that have or can form one

	host, other   *host
	process       *process
	manager       *rgmanager.Manager
	service, peer string           // peer is a second service that the check involves
	run           *simhost.Run     // of service on host
	status        *cluster.Status  // of manager
	shown         *cluster.Service // service in that status
	pinned        []string         // by the protection report
	request       *request
	requestID     string
	operation     string // start, stop or migrate; for I20, evict, reset or a fence device
	unavoidable   bool   // the stop has no alternative
	inMaintenance bool   // the check is about maintenance mode
	hard          bool   // the stop is forced
	view          *rgmanager.View
	holder        cluster.NodeID  // of a VM record
	tpm           int             // in that record
	write         int             // the latest one on the image in that record
	stored        func(disk) bool // whether a disk has the change
	bound         int64           // the check's deadline, in milliseconds
}

// exemptionsFrom indexes the table by check, in the table's order.
var exemptionsFrom = func() map[check][]*exemption {
	index := map[check][]*exemption{}
	for i := range exemptions {
		for _, c := range exemptions[i].from {
			index[c] = append(index[c], &exemptions[i])
		}
	}
	return index
}()

// exempt counts one evaluation of a check and reports whether an exemption suspends it. It is for
// checks whose outcome is not known yet; the others call violated.
func (s *Sim) exempt(c check, about subject) bool { return s.evaluate(c, about, tally{uses: 1}) != nil }

// violated counts one evaluation of a check and reports whether it is broken without an exemption.
func (s *Sim) violated(c check, about subject, broken bool) bool {
	use := tally{uses: 1, decided: 1}
	if broken {
		use.violations = 1
	}
	e := s.evaluate(c, about, use)
	if broken && e != nil && e.then != nil {
		e.then(s, about)
	}
	return broken && e == nil
}

// evaluate counts every exemption that applies, and returns the first or nil.
func (s *Sim) evaluate(c check, about subject, use tally) (first *exemption) {
	s.usage.count(counter{c, evaluations}, use)
	for _, e := range exemptionsFrom[c] {
		if !e.applies(s, about) {
			continue
		}
		s.usage.count(counter{c, e.name}, use)
		if first == nil {
			first = e
			s.usage.count(counter{c, anyExemption}, use)
		}
	}
	return first
}
