package sim

import (
	"slices"
	"strings"

	"fangnetz/internal/admin/simhost"
	"fangnetz/internal/model/cluster"
)

const (
	never          = "never, for the rest of the run"
	whenWhole      = "when the cluster is whole again; for a service, when that is whole too"
	neverInCluster = "never in such a cluster"
	onlyOnce       = "at once; it covers only that evaluation"
	atRunEnd       = "it covers only the checks at the end of the run"
	atNextSetting  = "when the next freeze or disable is acknowledged"
)

var (
	afterSplit = []check{i6FailureShown, i9Stopped, i9Ran, i10Idle, i11Lifted, i11Kept, i11Operation, i12Limits, i13Start, i13Kept, i15Paused, i15Stopped, i16Eviction,
		i5Monotonic, i5UpdateKept, ruleNotFabricFenced, rulePlacement, ruleDrain, ruleOutlives, ruleCause, i21OneNode, i21Guest}
	afterLostState = []check{i5Monotonic, i5UpdateKept, i11NewQuorum, i13Kept, ruleMaintenance}
)

// exemptions lists every situation in which a check accepts a violation. To narrow an exemption,
// change its applies function or remove a check from its list.
var exemptions = []exemption{
	// Fencing and manual starts. A cut-off node comes first, so that it does not count as a lie.
	{
		name: "cut-off-start", from: []check{i1Start, ruleRegistered},
		reason:  "A node that is cut off from its storage cannot write.",
		ends:    "when the node is unfenced or loses power",
		applies: func(_ *Sim, c subject) bool { return c.host.cut },
	}, {
		name: "cut-off-copy", from: []check{i1Start, i9Stopped},
		reason: "The other copy cannot write, and its node hangs, cannot kill it, or may be in another quorum.",
		ends:   "when that node is unfenced or loses power; without a hang or a split, 60 s after it can kill again",
		applies: func(s *Sim, c subject) bool {
			cannotKill := c.other.hung || c.other.stuckUntil > 0 && s.now-c.other.stuckUntil < 60_000
			return c.other.cut && (cannotKill || s.wasSplit(c.service))
		},
	}, {
		name: "undetectable-lie", from: []check{i1Start},
		reason: "A fence device reported success for an unreachable node that kept running, and no witness showed its heartbeats. The device was proven, the cluster is a pair, or the node could not keep its deadline.",
		ends:   "when that node loses power; a service that ran twice counts as tampered",
		applies: func(_ *Sim, c subject) bool {
			return c.other.outlivesLie() || c.host.outlivesLie()
		},
		then: func(s *Sim, c subject) {
			s.trace(c.other.ID, "runs %s for a second time: nothing could show the lie", vmOf(c.service))
			s.doubledByLie(c.service)
		},
	}, {
		name: "believed-off", from: []check{i26Armed},
		reason:  "After an undetectable lie, the cluster takes the node to be off, so that maintenance mode has ended there.",
		ends:    "when that node loses power or leaves maintenance mode",
		applies: func(_ *Sim, c subject) bool { return c.host.disarmed && c.host.undetectablyAlive() },
	}, {
		name: "manual-start", from: []check{i1Start, i3StopBegun, i13Start, i13Witnessed, i26Armed, ruleCause},
		reason:  "An administrator started this copy with virsh, which the cluster cannot prevent.",
		ends:    "when that copy ends",
		applies: func(_ *Sim, c subject) bool { return c.run.Manual },
	}, {
		name: "unseen-manual-copy", from: []check{i1Start},
		reason: "An administrator started the other copy, and the cluster has not probed that node since. It excludes a guest that ran when its VM was added.",
		ends:   "when the result of a later probe is ordered; after a split, when the service is whole again",
		applies: func(s *Sim, c subject) bool {
			r := c.other.Runs[c.service]
			unseen := func() bool { return s.askedFor(r).answered < r.Since && !c.other.ranWhenAdded(c.service) }
			return r != nil && r.Manual && (unseen() || s.wasSplit(c.service))
		},
	}, {
		name: "false-registration", from: []check{ruleRegistered, ruleNotFabricFenced},
		reason:  "An agent falsely reported that it unfenced the node, or fenced it in place of another.",
		ends:    "when the node is unfenced or loses power",
		applies: func(_ *Sim, c subject) bool { return c.host.deceived },
	}, {
		name: "ordered-before-fencing", from: []check{ruleNotFabricFenced},
		reason: "The start began before the node was cut off, or the migration did and its source is stalled.",
		ends:   "when that operation ends",
		applies: func(s *Sim, c subject) bool {
			return c.host.startBegan(c.service, c.host.cutAt) || s.stalledMigration(c.service, c.host.cutAt)
		},
	},

	// Disturbances, which whole.go ends.
	{
		name: "two-node-split", from: afterSplit,
		reason:  "With two_node, each half of a partition has quorum and its own state. With stale_state=warn, so has a node that hangs.",
		ends:    whenWhole,
		applies: until(twoNodeSplit),
	}, {
		name: "double-vote", from: append([]check{i15Rollback}, afterSplit...),
		reason:  "The quorum device voted for two partitions at once, so each has its own state.",
		ends:    whenWhole,
		applies: until(doubleVote),
	}, {
		name: "wiped-disk", from: afterLostState,
		reason:  "A node lost its state directory and got an old cluster.conf.",
		ends:    whenWhole,
		applies: inQuorumAfter(wipe),
	}, {
		name: "forced-quorum", from: append([]check{i13Witnessed}, afterLostState...),
		reason:  "cman_tool expected lets nodes continue without the changes that they missed.",
		ends:    whenWhole,
		applies: inQuorumAfter(forcedQuorum),
	}, {
		name: "record-not-in-quorum", from: []check{i13Start},
		reason: "After a wipe or cman_tool expected, a quorum formed in which no node has the acknowledged record.",
		ends:   "when a node with that record joins, or the VM is whole again",
		applies: func(s *Sim, c subject) bool {
			formedSince := inQuorumAfter(wipe)(s, c) || inQuorumAfter(forcedQuorum)(s, c)
			return formedSince && !s.quorumHasAcknowledged(c.host, c.service)
		},
	}, {
		name: "tampered",
		from: []check{i1Unfence, i3Stopped, i6FailureShown, i9Stopped, i9Ran, i10Stray, i10Location, i10Failed, i10Idle, i13Kept, i13Leftover,
			i15Paused, i15Stopped, i16EvictedVM, i21Guest, rulePlacement, ruleExclusive, ruleDrainedHost, ruleOutlives, ruleCause},
		reason:  "An administrator started or moved the service with virsh, or it ran twice after an undetectable lie.",
		ends:    whenWhole,
		applies: until(tampering),
	}, {
		name:    "failed-stop-or-probe",
		from:    []check{i3Stopped, i10Location, i10Failed, i10Idle, i16EvictedVM, ruleDrainedHost, ruleOutlives, ruleCause},
		reason:  "A stop or a probe of the service failed, so it may run where the cluster cannot end it.",
		ends:    whenWhole,
		applies: until(failedStop),
	},

	// I3: stopping without quorum.
	{
		name: "maintenance-mode", from: []check{i3Deadlines},
		reason: "Maintenance mode disarms the node, and the deadlines restart when it is armed again.",
		ends:   "60 s after the node is armed again",
		applies: func(s *Sim, c subject) bool {
			h := c.host
			disarmed := h.disarmed || h.proc != nil && h.proc.core.Disarmed()
			return disarmed || h.switchedAt > 0 && s.now-h.switchedAt < 60_000
		},
	}, {
		name: "left-in-order", from: []check{i3Killed},
		reason:  "A node that leaves a quorum in order keeps its frozen and unmanaged guests, and stops its watchdog process. I26 checks that nobody relies on it.",
		ends:    "when its cmand starts again",
		applies: func(_ *Sim, c subject) bool { return c.host.unguarded() },
	}, {
		name: "hung-software-watchdog", from: []check{i3Killed},
		reason:  "The node has no watchdog device, and the process that replaces it hangs.",
		ends:    "never for that node",
		applies: func(_ *Sim, c subject) bool { return c.host.hung },
	}, {
		name: "unkillable-vms", from: []check{i3Killed},
		reason:  "The node's VMs ignore SIGKILL.",
		ends:    "one deadline after they can be killed again",
		applies: func(s *Sim, c subject) bool { return s.now-c.host.stuckUntil < c.bound },
	},

	// I5, I6 and I9: configuration, failed stops and replies.
	{
		name: "two-node-update", from: []check{i5UpdateKept},
		reason:  "With two_node, a node that starts alone continues without the updates that it missed.",
		ends:    whenWhole,
		applies: until(twoNodeQuorum),
	}, {
		name: "update-overwritten", from: []check{i5Restore},
		reason: "A restored backup overwrote the last copy of the change.",
		ends:   "when the next change is acknowledged",
		applies: func(s *Sim, c subject) bool {
			return !slices.ContainsFunc(s.hosts, func(h *host) bool { return !h.gone && c.stored(h.disk) })
		},
	}, {
		name: "higher-version-on-disk", from: []check{i5OnDisk},
		reason:  "cmand reports a cluster.conf that is newer than the active one, and does not overwrite it.",
		ends:    atRunEnd,
		applies: func(_ *Sim, c subject) bool { return versionOf(c.host.disk.conf) > c.host.proc.core.Conf().Version },
	}, {
		name: "failure-before-quorum", from: []check{i6FailureShown},
		reason:  "A new quorum probes the service again, and need not know of the failed stop.",
		ends:    "at the next failed stop",
		applies: func(s *Sim, c subject) bool { return s.formedAt > s.failed[c.service].at },
	}, {
		name: "requester-ended", from: []check{i9Reply},
		reason: "The cmand that made the request has ended, so no client waits for the reply.",
		ends:   onlyOnce,
		applies: func(_ *Sim, c subject) bool {
			return c.request == nil && !strings.HasPrefix(c.requestID, c.process.boot()+"-")
		},
	}, {
		name: "unverified-node-request", from: []check{i9Success},
		reason: "No check compares Success of fence_node, fence_ack_manual or a rolling reboot with the hosts. I1 and I21 check their effects.",
		ends:   onlyOnce,
		applies: func(_ *Sim, c subject) bool {
			return slices.Contains([]cluster.Verb{"fence_node", "acknowledge", "reboot"}, c.request.verb)
		},
	},

	// I10 and I15: recovery. An exemption from i10Member that excuses a violation also skips the
	// remaining final checks, including those of I4, I5, I8, I9 and I13.
	{
		name: "majority-gone", from: []check{i10Member},
		reason:  "So many nodes are gone for good that some node's cluster.conf can have no quorum.",
		ends:    atRunEnd,
		applies: func(s *Sim, _ subject) bool { return s.lostForGood() },
	}, {
		name: "survivor-awaits-state", from: []check{i10Member},
		reason: "The last node of a pair has missed a change, has never met its peer on this witness, or has no witness to ask. It waits for an administrator.",
		ends:   atRunEnd,
		applies: func(s *Sim, _ subject) bool {
			last := s.listed()[0]
			realPair := s.set.twoNode && (s.set.file != "" || s.set.implied)
			cannotTell := realPair && s.conf().WaitsIfStale() && last.proc != nil && last.proc.core.Manager().Stale.Waits()
			return s.anyGone() && (cannotTell || s.set.witnessVotes() && !s.witnessAccepts(last))
		},
	}, {
		name: "overruled-node-list", from: []check{i10Member},
		reason:  "After a wipe or a forced quorum, a newer cluster.conf with other nodes can keep a node out.",
		ends:    atRunEnd,
		applies: func(s *Sim, _ subject) bool { return s.lostState("") && s.overruled() },
	}, {
		name: "record-lost", from: []check{i10Service},
		reason: "The VM's newest record is gone for good, so refusing the start is correct.",
		ends:   atRunEnd,
		applies: func(s *Sim, c subject) bool {
			return len(s.runsOn(c.service)) == 0 && s.recordLost(c.manager, c.service)
		},
	}, {
		name: "record-away", from: []check{i15Record, i15Stopped},
		reason: "A failure took the VM's newest record away, so a start would violate I13. A planned departure is no such failure.",
		ends:   "when a node with that record returns",
		applies: func(s *Sim, c subject) bool {
			return s.recordAway(c.manager, c.service) && !s.wasAbandoned(c.manager, c.service)
		},
	}, {
		name: "unwatched-record", from: []check{i10Service, i15Paused, i15Stopped},
		reason: "The VM has been outside cluster.conf, and the node that had it last cannot confirm its record.",
		ends:   "when that node returns with its disk",
		applies: func(s *Sim, c subject) bool {
			mark, marked := c.manager.Unwatched[c.service]
			return marked && (mark.Wiped || mark.Holder != 0 && !isMember(c.manager, mark.Holder))
		},
	}, {
		name: "definition-gone", from: []check{i10Service},
		reason: "Only nodes that are gone or unlisted have the definition of the service.",
		ends:   atRunEnd,
		applies: func(s *Sim, c subject) bool {
			waits := c.shown.State == cluster.Stopped || c.shown.Retrying
			defined := slices.ContainsFunc(s.listed(), func(h *host) bool { return h.Defined[c.service] })
			return waits && !defined && len(s.runsOn(c.service)) == 0
		},
	}, {
		name: "reported-duplicate", from: []check{i10Settled, ruleOutlives},
		reason: "The cluster reports a service that runs twice, and leaves the choice to an administrator.",
		ends:   "when only one copy is left",
		applies: func(_ *Sim, c subject) bool {
			return showsDuplicate(c.status, func(name string) bool { return name == c.service || name == c.peer })
		},
	}, {
		name: "any-duplicate", from: []check{i10Stopped},
		reason:  "A node with a duplicate of any service can neither leave nor return.",
		ends:    atRunEnd,
		applies: func(_ *Sim, c subject) bool { return showsDuplicate(c.status, func(string) bool { return true }) },
	}, {
		name: "disabled-in-one-half", from: []check{i10Location},
		reason: "One half of a split disabled the service, and the other half started it.",
		ends:   atRunEnd,
		applies: func(s *Sim, c subject) bool {
			return s.wasSplit(c.service) && c.shown.State == cluster.Disabled && s.mayBeDisabled(c.manager.Conf().Service(c.service))
		},
	}, {
		name: "possible-rival-quorum", from: []check{i10IdleCluster},
		reason: "The unfenced nodes could have quorum with the device's vote, so starts wait for fencing.",
		ends:   "when they are fenced",
		applies: func(s *Sim, c subject) bool {
			return s.set.device != "" && c.manager.Conf().CouldFormQuorum(unfenced(c.status))
		},
	}, {
		name: "false-alarm", from: []check{i10Idle},
		reason:  "A probe says falsely that a node lacks what the VM needs, which can hold back its start.",
		ends:    "a minute after the false alarm",
		applies: func(s *Sim, c subject) bool { return s.falselyAlarmed(c.service) },
	}, {
		name: "restarting-node", from: []check{ruleOutlives},
		reason: "The dependent service runs on a node whose cmand is restarting, so nothing can stop it.",
		ends:   "when that cmand is back, or its time for the restart is over",
		applies: func(s *Sim, c subject) bool {
			return slices.ContainsFunc(s.runsOn(c.service), c.manager.Restarts)
		},
	}, {
		name: "trapped-dependant", from: []check{ruleOutlives},
		reason: "The storage of the dependent VM hangs, or its node cannot release its disk locks. A stop would destroy the guest and then fail (I16).",
		ends:   "when the storage returns, or the node is fenced",
		applies: func(s *Sim, c subject) bool {
			hangs := func(p cluster.Problem) bool { return p.Severity == cluster.Hung && p.Affects(c.service) }
			return slices.ContainsFunc(s.runsOn(c.service), func(id cluster.NodeID) bool {
				health := c.manager.Health(id)
				return slices.ContainsFunc(health.Problems, hangs) || slices.Contains(health.Locked, c.service)
			})
		},
	}, {
		name: "unlocated-dependency", from: []check{ruleOutlives},
		reason: "The dependency may be running on an unfenced node: a new quorum has never seen it, or outage_timeout lets that node return. A stop would be a guess.",
		ends:   "when that node is fenced or joins",
		applies: func(_ *Sim, c subject) bool {
			unseen := func(svc cluster.Service) bool {
				mayReturn := svc.State == cluster.Recoverable && c.manager.Conf().OutageTimeout > 0
				return svc.Name == c.peer && (svc.State == cluster.Uninitialized || mayReturn)
			}
			return slices.ContainsFunc(c.status.Services, unseen) && mayRunOnAbsent(c.manager, c.peer)
		},
	}, {
		name: "unexplained-disk-epoch", from: []check{ruleSpared},
		reason: "A restarting node wrote the quorum disk's epoch. A new quorum cannot tell it from one of a node that has left, and fences that idle node.",
		ends:   "a minute after the epoch was read",
		applies: func(s *Sim, c subject) bool {
			idle := c.host.proc == nil && len(c.host.Runs) == 0
			return idle && s.recent(s.quorumDevice.strayAt) && slices.Contains(s.set.fencing, "watchdog")
		},
	}, {
		name: "paused-with-failing-probe", from: []check{ruleCause},
		reason: "An I/O error has paused the guest, and the probe hides the repair. A trial resume could hang QEMU, so fault_timeout applies.",
		ends:   "when the probe works, or the guest is resumed",
		applies: func(s *Sim, c subject) bool {
			paused := c.run.Health.Fault == cluster.FaultIO
			return paused && c.host.Broken(c.service, "probe") && strings.Contains(s.set.limits, "fault_timeout")
		},
	}, {
		name: "isolated-service", from: []check{ruleCause},
		reason: "corosync delivers nothing, so a node that may be isolated stops its <service> by force. Its VMs keep running.",
		ends:   "when the node's ring has formed again",
		applies: func(s *Sim, c subject) bool {
			noRing := s.openUntil > s.now || c.host.ring != nil && c.host.ring.torn
			return c.hard && !isVM(c.service) && noRing
		},
	}, {
		name: "slow-system-disk", from: []check{i10Idle},
		reason: "One slow system disk delays the queued starts on all nodes. This is a weakness of the product.",
		ends:   "when no disk is slow, or the start leaves the queue",
		applies: func(s *Sim, c subject) bool {
			return slices.Contains(c.manager.Queued, c.service) && slices.ContainsFunc(s.hosts, func(h *host) bool { return h.slow > 1000 })
		},
	},

	// I11: frozen and disabled services.
	{
		name: "one-of-two", from: []check{i11NewQuorum},
		reason:  "With two_node, a node that forms a quorum alone may have missed the setting.",
		ends:    atNextSetting,
		applies: func(s *Sim, c subject) bool { return s.disturbed(twoNodeQuorum, c.service) && len(c.view.Members) < 2 },
	}, {
		name: "cold-start", from: []check{i11NewQuorum},
		reason: "Without remember_state, the settings end when all members have rebooted, as in RHCS.",
		ends:   atNextSetting,
		applies: func(s *Sim, c subject) bool {
			for _, member := range c.view.Members {
				if s.host(member.Node).disk.intent.BootID == member.BootID {
					return false
				}
			}
			return !c.manager.Conf().RememberState
		},
	}, {
		name: "setting-outside-majority", from: []check{i5Monotonic, i5UpdateKept, i11NewQuorum, i26Armed, ruleMaintenance},
		reason: "As with restored-majority: a restored node completes a majority of voters that lack the newest settings or cluster.conf, or outlives its two_node peer. A witness lacks them if it has hung.",
		ends:   whenWhole,
		applies: func(s *Sim, c subject) bool {
			restored := func(id cluster.NodeID) bool {
				return s.host(id).diskReplaced && (!s.set.witnessVotes() || s.witnessOutdated())
			}
			// Maintenance mode waits for the stamp, unless the witness has failed.
			awaitedStamp := s.set.witnessVotes() && c.host != nil && c.host.disarmed && !c.host.unwitnessed
			// Nor does it begin if one restored node could outvote the members.
			outvoted := c.inMaintenance && s.outvotesRestore()
			return !awaitedStamp && !outvoted && (until(restoredMajority)(s, c) || slices.ContainsFunc(c.quorum, restored))
		},
	}, {
		name: "setting-overwritten", from: []check{i11Restore},
		reason:  "A restored backup overwrote the last copy of the setting.",
		ends:    atNextSetting,
		applies: func(s *Sim, c subject) bool { return !s.settingsStored(c.service) },
	}, {
		name: "cluster-stops", from: []check{i11Operation},
		reason:  "A stop of the whole cluster also stops frozen services.",
		ends:    "when the cluster has stopped",
		applies: func(_ *Sim, c subject) bool { return c.operation == "stop" && c.process.core.Manager().Stopping },
	}, {
		name: "leaves-armed", from: []check{i11Operation},
		reason: "No quorum could store that a leaving node disarms. The watchdog would kill the frozen service.",
		ends:   "when that cmand has ended",
		applies: func(_ *Sim, c subject) bool {
			core, m := c.process.core, c.process.core.Manager()
			unstored := !m.Quorate || !m.Leaves(c.process.h.ID) || m.Nodes[c.process.h.ID].WatchdogChanged.Serial != 0
			return c.operation == "stop" && core.Leaving() && !core.MayDisarm() && unstored
		},
	}, {
		name: "host-shuts-down", from: []check{i11Operation},
		reason:  "A host that shuts down would otherwise kill its frozen guests.",
		ends:    "when the host is off",
		applies: func(_ *Sim, c subject) bool { return c.operation == "stop" && c.process.h.shutdown && isVM(c.service) },
	},

	// I13: VM records.
	{
		name: "two-node-clock-skew", from: []check{i13Start, i13Kept},
		reason: "With two_node, the clocks order the histories that a new quorum finds. Any offset exempts, however small.",
		ends:   whenWhole,
		applies: func(s *Sim, c subject) bool {
			return s.disturbed(twoNodeQuorum, c.service) && slices.ContainsFunc(s.hosts, func(h *host) bool { return h.skew != 0 })
		},
	}, {
		name: "two-node-peer-absent", from: []check{i13Start, i13Kept},
		reason: "With two_node, a node that forms a quorum alone starts VMs without the records that it missed.",
		ends:   "when both nodes are members",
		applies: func(s *Sim, c subject) bool {
			p := c.host.proc
			absent := func(h *host) bool { return p == nil || p.core.Manager() == nil || !isMember(p.core.Manager(), h.ID) }
			return s.disturbed(twoNodeQuorum, c.service) && slices.ContainsFunc(s.hosts, absent)
		},
	}, {
		name: "two-node-peer-joining", from: []check{i13Start},
		reason: "With two_node, the start was decided before the other node joined.",
		ends:   "when that start ends",
		applies: func(s *Sim, c subject) bool {
			p := c.host.proc
			if !s.disturbed(twoNodeQuorum, c.service) || p == nil {
				return false
			}
			return c.host.startBegan(c.service, p.viewAt)
		},
	}, {
		name: "two-node-lone-record", from: []check{i13Acknowledged},
		reason: "With two_node, the absent peer may run the VM and have continued from an earlier state.",
		ends:   "when the peer joins or is fenced",
		applies: func(s *Sim, c subject) bool {
			return s.set.twoNode && !s.set.waits && mayRunOnAbsent(c.manager, c.service)
		},
	}, {
		name: "restart-after-failed-store", from: []check{i13Acknowledged},
		reason: "A cmand that could not store its records has restarted alone. A change that it finds in libvirt can lose against the peer's record.",
		ends:   "when the peer joins or is fenced",
		applies: func(s *Sim, c subject) bool {
			return c.host.proc.beganLagging && mayRunOnAbsent(c.manager, c.service)
		},
	}, {
		name: "superseded-write", from: []check{i13Acknowledged},
		reason: "A former holder published a write that its failure had lost. The later run elsewhere wins.",
		ends:   onlyOnce,
		applies: func(s *Sim, c subject) bool {
			last := s.lastRan[c.service]
			return last != nil && last.ID != c.holder && last.TPM[c.service] < c.tpm
		},
	}, {
		name: "untraceable-restore", from: []check{i13Start},
		reason: "A restored node lacks only records that were acknowledged later than 2 s before the last quorate heartbeat on the witness.",
		ends:   "when the peer joins, or the next record is acknowledged",
		applies: func(s *Sim, c subject) bool {
			untraceable := s.set.witnessVotes() && s.untraceable[c.service] == s.acknowledgedTPM[c.service]
			return untraceable && !s.quorumHasAcknowledged(c.host, c.service)
		},
	}, {
		name: "stamp-not-read", from: []check{i13Stamp},
		reason: "The witness did not answer or was replaced by a copy.",
		ends:   onlyOnce,
		applies: func(s *Sim, _ subject) bool {
			unread := func(h *host) bool { return s.recent(h.witness.stalledUntil) || h.witness.copied }
			return slices.ContainsFunc(s.hosts, unread)
		},
	}, {
		name: "epoch-reused", from: []check{i15Rollback},
		reason: "The node began epochs that never reached the stamp, and a quorum without it used their numbers again. It has missed that quorum, which only the serial shows.",
		ends:   "when the node stores another epoch",
		applies: func(_ *Sim, c subject) bool {
			return c.host.reusedEpoch != 0 && c.host.reusedEpoch == c.host.disk.record.Latest()
		},
	}, {
		name: "restored-majority", from: []check{i13Start},
		reason: "A restored node completes a majority of nodes that lack the record, or outlives its two_node peer. No quorum disk or roster shows that.",
		ends:   "when a node with that record joins, or the next record is acknowledged",
		applies: func(s *Sim, c subject) bool {
			restored := func(h *host) bool { return h.ring == c.host.ring && h.diskReplaced && h.backup != nil }
			untraceable := !c.host.listed.conf.DisjointQuorums() || s.set.twoNode && s.set.file != ""
			return untraceable && slices.ContainsFunc(s.hosts, restored) && !s.quorumHasAcknowledged(c.host, c.service)
		},
	}, {
		name: "destroyed-by-restore", from: []check{i13Restore},
		reason:  "A restored backup overwrote the last copy of the record. Sim.checkWitnessed still applies.",
		ends:    "when the next record is acknowledged",
		applies: func(s *Sim, c subject) bool { return s.newestStoredTPM(c.service) < c.tpm },
	}, {
		name: "image-name-overwritten", from: []check{i19Restore},
		reason: "A restore or a wipe destroyed the last record that named a moved disk, and no witness shows a lost record.",
		ends:   "at the guest's next write",
		applies: func(s *Sim, c subject) bool {
			return s.recordedWrites()[c.service] < c.write && s.newestStoredTPM(c.service) >= s.witnessed[c.service]
		},
	},

	// I20: needless power-offs.
	{
		name: "storage-outlasts-unnoticed-outage", from: []check{i27Outlasted},
		reason: "No node has noticed the outage, and this host's storage stays away for longer than fault_timeout, as in a storage fault.",
		ends:   "at the next outage",
		applies: func(s *Sim, c subject) bool {
			return s.switchOutages.unnoticedStorage[c.host.ID] > s.conf().FaultTimeout.Milliseconds()
		},
	}, {
		name: "exit-after-failed-write", from: []check{i20Exit},
		reason: "A cmand that cannot store its epoch or cluster.conf sends no events. It exits if it cannot step aside, and another member needs them to start a service.",
		ends:   "when the system disk works",
		applies: func(_ *Sim, c subject) bool {
			fails := c.host.How("epoch", "") != simhost.Works || c.host.How("store", "") != simhost.Works
			core := c.process.core
			return fails && (core.Manager() == nil || len(core.Members()) > 1 && !core.OnlyRuns() && !core.Manager().MayBypass(c.host.ID))
		},
	}, {
		name: "left-unheard", from: []check{i17Destroyed, i20Harm},
		reason:  "With two_node and no outage_timeout, a node fences its lost peer at once, and cannot learn that it has left with a frozen guest.",
		ends:    "when the peer's cmand starts again",
		applies: func(s *Sim, c subject) bool { return !s.planned.promised && c.host.unguarded() && c.host.leftUnheard },
	}, {
		name: "frozen-service-at-shutdown", from: []check{i17Destroyed},
		reason: "As in RHCS, cmand does not stop a frozen <service>. The shutdown of its host ends its processes.",
		ends:   "when the service is unfrozen, or the host is off",
		applies: func(s *Sim, c subject) bool {
			return c.host.shutdown && !isVM(c.service) && s.requests.mayHold(c.service, cluster.Freeze)
		},
	},

	// I16 to I18, and drains.
	{
		name: "unavoidable-stop", from: []check{i16Stop},
		reason:  "A node that leaves or has lost quorum must stop its VMs, even on hung storage.",
		ends:    onlyOnce,
		applies: func(_ *Sim, c subject) bool { return c.unavoidable },
	}, {
		name: "unproven-guest", from: []check{i16EvictedGuest},
		reason: "Beside a guest that really hangs, one whose probe hangs and that has completed no request looks the same.",
		ends:   "when its node has reported a completed request",
		applies: func(_ *Sim, c subject) bool {
			hangs := func(p cluster.Problem) bool {
				return p.Severity == cluster.Hung && slices.Contains(p.Services, c.service)
			}
			return slices.ContainsFunc(c.manager.Nodes[c.host.ID].Health.Problems, hangs) && !c.manager.Services[c.service].Impairment.Active
		},
	}, {
		name: "concurrent-events", from: []check{i18Predicted},
		reason:  "A prediction holds only if nothing else happens: the command has `predict`, and the cluster is at rest.",
		ends:    onlyOnce,
		applies: func(s *Sim, _ subject) bool { return !s.predicting || s.atRest() == nil },
	}, {
		name: "pinned", from: []check{i18Protection},
		reason:  "The protection report lists a VM that is pinned to its node apart from the risks.",
		ends:    onlyOnce,
		applies: func(_ *Sim, c subject) bool { return slices.Contains(c.pinned, c.service) },
	}, {
		name: "healed-since-prediction", from: []check{i18Outcome},
		reason:  "Healing repaired the hosts after the prediction was made.",
		ends:    never,
		applies: func(s *Sim, _ subject) bool { return s.faultsOff },
	}, {
		name: "dependant-races-fencing", from: []check{i18Outcome, i18Owner},
		reason: "A dependent service keeps an exclusive one off its node until it has stopped, which can be before or after fencing or a failed start ends.",
		ends:   neverInCluster,
		applies: func(s *Sim, _ subject) bool {
			return s.set.exclusive() && slices.ContainsFunc(s.set.services, func(svc service) bool { return strings.Contains(svc.attrs, "depend") })
		},
	}, {
		name: "added-during-drain", from: []check{ruleDrainedState},
		reason:  "An update added the service while the reply waited for the disks, and it has not been probed yet.",
		ends:    "when the service has been probed",
		applies: func(_ *Sim, c subject) bool { return c.manager.Services[c.service].State == cluster.Uninitialized },
	}, {
		name: "found-during-drain", from: []check{ruleDrainedState},
		reason: "The cluster found a tampered service on the node while the reply waited, and is handling it.",
		ends:   "20 s after the request",
		applies: func(s *Sim, c subject) bool {
			handled := c.host.Runs[c.service] != nil && c.manager.Activity(c.service) != ""
			return s.disturbed(tampering, c.service) && handled && s.now-c.request.at < brief
		},
	},
}
