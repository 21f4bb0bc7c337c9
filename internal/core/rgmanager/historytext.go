package rgmanager

import "fangnetz/internal/core/reason"

// These codes explain history entries. No program reads their wording.
var (
	// The quorum and the configuration.
	whyQuorumFormed    = reason.Define("quorum-formed", "formed")
	whyQuorumDissolved = reason.Define("quorum-dissolved", "dissolved")
	whyStranded        = reason.Define("stranded", "stopping all services, because {0} would have no quorum without {1}")
	whyLaterEpoch      = reason.Define("later-epoch", "the quorum disk shows a later epoch than any node has, as after a restore; check that the VMs use their newest disks")
	whyStaleWait       = reason.Define("stale-wait", "waiting: {0}")
	whyWithoutNodes    = reason.Define("without-nodes", "continuing with config_version {0} without {1}; any changes to cluster.conf, service settings and VMs that are stored only there are not applied")
	whyWithoutChanges  = reason.Define("without-changes", "continuing without the later changes that the quorum disk shows")
	whyWithoutDisk     = reason.Define("without-disk", "continuing without reading the quorum disk, so a restore of the nodes would go unnoticed")
	whyVersions        = reason.Define("versions", "version {0} to {1}")

	// Fencing.
	whyNotFenced     = reason.Define("not-fenced", "not fenced: {0}")
	whyRequested     = reason.Define("fence-requested", "requested")
	whyNeverOff      = reason.Define("never-off", "the node was reported as powered off but rejoined without rebooting")
	whySeesItsFence  = reason.Define("sees-its-fence", "the node detected that it is fenced from shared storage")
	whyEvicted       = reason.Define("evicted-for", "fault_fencing: the node can neither run nor stop {0}")
	whyEndsWithNode  = reason.Define("ends-with-node", "ends with its node; {0}")
	whyResetAnnounce = reason.Define("reset-announced", "fault_fencing will reset {0} in {1} s, if it still can neither run nor stop {2}; to prevent that, run {3}")

	// Services.
	whyAdopted        = reason.Define("adopted", "the service was already running")
	whyLeftFrozen     = reason.Define("left-frozen", "the service is frozen and was left running")
	whyReleasedVM     = reason.Define("released-vm", "the VM was released")
	whyDiskLent       = reason.Define("disk-lent", "another domain uses a disk of the disabled VM")
	whyNewDevice      = reason.Define("new-device", "{0} is a new device ({1}) on all online nodes; it replaces {2}")
	whyShrunkDevice   = reason.Define("shrunk-device", "{0} has shrunk to {1} bytes on all online nodes")
	whyNotReadyInTime = reason.Define("not-ready-in-time", "not ready within its ready_timeout of {0} s")
	whyNoLongerDelays = reason.Define("no-longer-delays", "{0}; it no longer delays {1}")

	// VM records.
	whyRecordDiverged = reason.Define("record-diverged", "the VM record on {0} has changes that the cluster's record lacks, and is kept there as a copy; compare them with 'cmand record list {1}'")
	whyRecordsBehind  = reason.Define("records-behind", "{0} leaves although the VM records are not stored on {1}; check the state directory there")
	whyRestored       = reason.Define("restored", "VM record {0}")
)
