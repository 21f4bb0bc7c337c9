package rgmanager

import "fangnetz/internal/core/reason"

// These codes explain the manager's decisions in the replicated state. The codes and their arguments are part
// of the protocol, but their wording is not.
var (
	// Formats that join two reasons.
	whyComma  = reason.Define("comma", "{0}, {1}")
	whyDetail = reason.Define("detail", "{0}: {1}")
	whyAside  = reason.Define("aside", "{0} ({1})")

	// Maintenance mode.
	whyMaintenance = reason.Define("maintenance", "fencing is suspended by maintenance mode")
	whyDisarmed    = reason.Define("disarmed", "{0} may still be in maintenance mode and would not stop its services; reconnect it, or power it off and run fence_ack_manual")

	// Placement.
	whyRated        = reason.Define("rated", "{0} is rated {1}")
	whyBeingFenced  = reason.Define("being-fenced", "being fenced")
	whyOffline      = reason.Define("offline", "offline")
	whyLeaving      = reason.Define("leaving", "leaving")
	whyDrained      = reason.Define("drained", "drained")
	whyNotProbed    = reason.Define("not-probed", "has not reported its services yet")
	whyFabricFenced = reason.Define("fabric-fenced", "fenced from shared storage")
	whyNotUnfenced  = reason.Define("not-unfenced", "not unfenced")
	whyStartLimit   = reason.Define("start-limit", "max_starts reached")
	whyMoreServices = reason.Define("more-services", "has more services")

	// Memory and anti-affinity.
	whyFuller          = reason.Define("fuller", "its memory would be fuller")
	whyShortfall       = reason.Define("shortfall", "it needs {0} and {1} has {2} free")
	whyGroupEverywhere = reason.Define("group-everywhere", "every eligible node has another member of strict anti-affinity group {0}")
	whyAwaitsCapacity  = reason.Define("awaits-room", "{0}; it will start when there is room")
	whyUneven          = reason.Define("uneven", "the memory of {0} is fuller than that of {1}")
	whySeparate        = reason.Define("separate", "it shared a node with another member of anti-affinity group {0}")

	// Starts, stops and recovery.
	whyDependsOn             = reason.Define("depends-on", "the service depends on {0}")
	whyDependencyStopped     = reason.Define("dependency-stopped", "dependency {0} is not started")
	whyDependencyUnreachable = reason.Define("dependency-unreachable", "dependency {0} runs on {1}, which is unreachable")
	whyResourceHeld          = reason.Define("resource-held", "{0} is still held by {1}, which was removed from the configuration")
	whyRemoved               = reason.Define("removed", "the service was removed from the configuration")
	whyLocked                = reason.Define("locked", "resource groups are locked")
	whyStatusCheck           = reason.Define("status-check", "status check on {0}: {1}")
	whyRestartLimit          = reason.Define("restart-limit", "restart threshold exceeded")
	whyNodeDown              = reason.Define("node-down", "{0} went down")
	whyRestarted             = reason.Define("restarted", "cmand was restarted")
	whyRestartedAnd          = reason.Define("restarted-and", "cmand was restarted, and {0}")
	whyRestartedOn           = reason.Define("restarted-on", "cmand was restarted on {0}")
	whyDisabledButRunning    = reason.Define("disabled-but-running", "the service is disabled but still running on {0}")
	whyDisabledInMigration   = reason.Define("disabled-in-migration", "the VM was disabled while migrating to {0}")

	// Locating a service.
	whyStateUnknown    = reason.Define("state-unknown", "the state of the service was unknown")
	whyNoNodeMayRun    = reason.Define("no-node-may-run", "no node is eligible, but the service may be running")
	whyFoundOn         = reason.Define("found-on", "found on {0}")
	whySeenOn          = reason.Define("seen-on", "the service was detected on {0}")
	whyEndedOn         = reason.Define("ended-on", "the service stopped on {0}")
	whyNotRunningOn    = reason.Define("not-running-on", "the service is no longer running on {0}")
	whyNotRunning      = reason.Define("not-running", "the service is no longer running on any node")
	whyMayAlsoRun      = reason.Define("may-also-run", "the VM may also be running on {0}")
	whyDuplicateOn     = reason.Define("duplicate-on", "the service is active on multiple nodes ({0})")
	whyUnknownOn       = reason.Define("unknown-on", "cannot determine whether the service is running on {0}")
	whyFoundOnTarget   = reason.Define("found-on-target", "the VM was then found running on the target")
	whyNotYetKnownOn   = reason.Define("not-yet-known-on", "the state of the VM on {0} is not known yet")
	whyLostInMigration = reason.Define("lost-in-migration", "after the migration, the VM runs on neither the source nor the target")

	// Drain and shutdown.
	whyNodeDrained            = reason.Define("node-drained", "{0} is drained; {1}")
	whyNodeUndrained          = reason.Define("node-undrained", "{0} is no longer drained")
	whyNodeBack               = reason.Define("node-back", "{0} has rejoined")
	whyNodeLeaving            = reason.Define("node-leaving", "{0} is leaving")
	whyNodeShutdown           = reason.Define("node-shutdown", "{0} is shutting down; {1}")
	whyShutdownTimeout        = reason.Define("shutdown-timeout", "shutdown_timeout expired on {0}")
	whyAwaitsNode             = reason.Define("awaits-node", "frozen until {0} rejoins")
	whyFrozen                 = reason.Define("frozen", "the service is frozen")
	whyDuplicate              = reason.Define("duplicate", "the service is active on multiple nodes")
	whyNoTarget               = reason.Define("no-target", "no other node is eligible")
	whyLockedNoMigration      = reason.Define("locked-no-migration", "the service cannot migrate, and resource groups are locked")
	whyUnreachable            = reason.Define("unreachable", "{0} is unreachable")
	whyHomeIneligible         = reason.Define("home-ineligible", "the node is no longer eligible: {0}")
	whyReturnsAfterJob        = reason.Define("returns-after-job", "will move back when its current operation finishes")
	whyReturnsAfterJoin       = reason.Define("returns-after-join", "will move back when {0} rejoins")
	whyReturnsAfterStart      = reason.Define("returns-after-start", "will move back once it is started")
	whyReturnsAfterDependency = reason.Define("returns-after-dependency", "will move back when the operation on {0} finishes")
	whyReturnsAfterUnfreeze   = reason.Define("returns-after-unfreeze", "frozen; will move back when unfrozen")
	whyReturnsAfterUnlock     = reason.Define("returns-after-unlock", "cannot migrate; will move back when resource groups are unlocked")

	// Fencing.
	whyNodeLost            = reason.Define("node-lost", "the node left the cluster unexpectedly")
	whyNodeLostAfterDaemon = reason.Define("node-lost-after-daemon", "cmand stopped, and then the node left the cluster")
	whyDaemonLost          = reason.Define("daemon-lost", "cmand did not restart in time")
	whyNeverJoined         = reason.Define("never-joined", "the node did not join when the cluster formed")
	whyFalseSuccess        = reason.Define("false-success", "the agent reported success, but {0} is still a cluster member after {1}")
	whyNeverUnfenced       = reason.Define("never-unfenced", "{0} has not been unfenced since it booted, so the device could report success without blocking storage access")
	whyFencedManually      = reason.Define("fenced-manually", "fenced from shared storage by fence_node; reboot the node or run fence_node -U {0} on it")
	whyNeedsReboot         = reason.Define("needs-reboot", "fenced from shared storage and not rebooted since; reboot the node or run fence_node -U {0} on it")

	// Configuration updates.
	whyUpdateUnconfirmed = reason.Define("update-unconfirmed", "quorum was lost before the node confirmed that it stored the file")
	whyUpdateMissed      = reason.Define("update-missed", "the node went offline and will receive the new version when it rejoins")
)
