package rgmanager

// The reasons. Their codes and arguments are part of the protocol, but their wording is not.
var (
	// Lists.
	whyAnd    = define("and", "{0}; {1}")
	whyComma  = define("comma", "{0}, {1}")
	whyDetail = define("detail", "{0}: {1}")
	whyAside  = define("aside", "{0} ({1})")

	// Maintenance mode.
	whyMaintenance = define("maintenance", "fencing is suspended by maintenance mode")
	whyDisarmed    = define("disarmed", "{0} may still be in maintenance mode and would not stop its services; reconnect it, or power it off and run fence_ack_manual")

	// Placement.
	whyRated         = define("rated", "{0} is rated {1}")
	whyBeingFenced   = define("being-fenced", "being fenced")
	whyOffline       = define("offline", "offline")
	whyLeaving       = define("leaving", "leaving")
	whyDrained       = define("drained", "drained")
	whyNotProbed     = define("not-probed", "has not reported its services yet")
	whyFabricFenced  = define("fabric-fenced", "fenced from shared storage")
	whyNotUnfenced   = define("not-unfenced", "not unfenced")
	whyExclusive     = define("exclusive", "exclusive: {0} runs there")
	whyRestricted    = define("restricted", "not in restricted domain {0}")
	whyOutsideDomain = define("outside-domain", "not in domain {0}, which has a member online")
	whyNoFailback    = define("no-failback", "the service runs on {1}, and domain {0} has nofailback")
	whyLowerPriority = define("lower-priority", "another node has priority in ordered domain {0}")
	whyStartLimit    = define("start-limit", "max_starts reached")
	whyMoreServices  = define("more-services", "has more services")

	// Memory and anti-affinity.
	whyNoMemory        = define("no-memory", "not enough memory: {0} needed, {1} free")
	whyFuller          = define("fuller", "its memory would be fuller")
	whyAntiAffinity    = define("anti-affinity", "anti-affinity group {0} has {1} there")
	whyShortfall       = define("shortfall", "it needs {0} and {1} has {2} free")
	whyGroupEverywhere = define("group-everywhere", "every eligible node has another member of strict anti-affinity group {0}")
	whyAwaitsRoom      = define("awaits-room", "{0}; it will start when there is room")
	whyUneven          = define("uneven", "the memory of {0} is fuller than that of {1}")
	whySeparate        = define("separate", "it shared a node with another member of anti-affinity group {0}")

	// Starts, stops and recovery.
	whyDependsOn             = define("depends-on", "the service depends on {0}")
	whyDependencyStopped     = define("dependency-stopped", "dependency {0} is not started")
	whyDependencyUnreachable = define("dependency-unreachable", "dependency {0} runs on {1}, which is unreachable")
	whyResourceHeld          = define("resource-held", "{0} is still held by {1}, which was removed from the configuration")
	whyRemoved               = define("removed", "the service was removed from the configuration")
	whyLocked                = define("locked", "resource groups are locked")
	whyOperationFailed       = define("operation-failed", "{0} on {1} failed: {2}")
	whyStatusCheck           = define("status-check", "status check on {0}: {1}")
	whyRestartLimit          = define("restart-limit", "restart threshold exceeded")
	whyNodeDown              = define("node-down", "{0} went down")
	whyRestarted             = define("restarted", "cmand was restarted")
	whyRestartedAnd          = define("restarted-and", "cmand was restarted, and {0}")
	whyRestartedOn           = define("restarted-on", "cmand was restarted on {0}")
	whyDisabledButRunning    = define("disabled-but-running", "the service is disabled but still running on {0}")
	whyDisabledInMigration   = define("disabled-in-migration", "the VM was disabled while migrating to {0}")

	// Locating a service.
	whyStateUnknown    = define("state-unknown", "the state of the service was unknown")
	whyNoNodeMayRun    = define("no-node-may-run", "no node is eligible, but the service may be running")
	whyFoundOn         = define("found-on", "found on {0}")
	whySeenOn          = define("seen-on", "the service was detected on {0}")
	whyEndedOn         = define("ended-on", "the service stopped on {0}")
	whyNotRunningOn    = define("not-running-on", "the service is no longer running on {0}")
	whyNotRunning      = define("not-running", "the service is no longer running on any node")
	whyMayAlsoRun      = define("may-also-run", "the VM may also be running on {0}")
	whyDuplicateOn     = define("duplicate-on", "the service is active on multiple nodes ({0})")
	whyUnknownOn       = define("unknown-on", "cannot determine whether the service is running on {0}")
	whyNotYetKnownOn   = define("not-yet-known-on", "the state of the VM on {0} is not known yet")
	whyLocationUnknown = define("location-unknown", "cannot determine where the VM is running")
	whyLostInMigration = define("lost-in-migration", "after the migration, the VM runs on neither the source nor the target")

	// Drain and shutdown.
	whyNodeDrained            = define("node-drained", "{0} is drained; {1}")
	whyNodeUndrained          = define("node-undrained", "{0} is no longer drained")
	whyNodeBack               = define("node-back", "{0} has rejoined")
	whyNodeLeaving            = define("node-leaving", "{0} is leaving")
	whyNodeShutdown           = define("node-shutdown", "{0} is shutting down; {1}")
	whyShutdownTimeout        = define("shutdown-timeout", "shutdown_timeout expired on {0}")
	whyAwaitsNode             = define("awaits-node", "frozen until {0} rejoins")
	whyFrozen                 = define("frozen", "the service is frozen")
	whyDuplicate              = define("duplicate", "the service is active on multiple nodes")
	whyNoTarget               = define("no-target", "no other node is eligible")
	whyLockedNoMigration      = define("locked-no-migration", "the service cannot migrate, and resource groups are locked")
	whyUnreachable            = define("unreachable", "{0} is unreachable")
	whyHomeIneligible         = define("home-ineligible", "the node is no longer eligible: {0}")
	whyReturnsAfterJob        = define("returns-after-job", "will move back when its current operation finishes")
	whyReturnsAfterJoin       = define("returns-after-join", "will move back when {0} rejoins")
	whyReturnsAfterStart      = define("returns-after-start", "will move back once it is started")
	whyReturnsAfterDependency = define("returns-after-dependency", "will move back when the operation on {0} finishes")
	whyReturnsAfterUnfreeze   = define("returns-after-unfreeze", "frozen; will move back when unfrozen")
	whyReturnsAfterUnlock     = define("returns-after-unlock", "cannot migrate; will move back when resource groups are unlocked")

	// Fencing.
	whyNodeLost            = define("node-lost", "the node left the cluster unexpectedly")
	whyNodeLostAfterDaemon = define("node-lost-after-daemon", "cmand stopped, and then the node left the cluster")
	whyDaemonLost          = define("daemon-lost", "cmand did not restart in time")
	whyNeverJoined         = define("never-joined", "the node did not join when the cluster formed")
	whyUncleanStart        = define("unclean-start", "this node shut down uncleanly and may have been fenced; waiting for the other node to join, or for fence_ack_manual")
	whyFalseSuccess        = define("false-success", "the agent reported success, but {0} is still a cluster member after {1}")
	whyNeverUnfenced       = define("never-unfenced", "{0} has not been unfenced since it booted, so the device could report success without blocking storage access")
	whyFencedManually      = define("fenced-manually", "fenced from shared storage by fence_node; reboot the node or run fence_node -U {0} on it")
	whyNeedsReboot         = define("needs-reboot", "fenced from shared storage and not rebooted since; reboot the node or run fence_node -U {0} on it")

	// Configuration updates.
	whyUpdateUnconfirmed = define("update-unconfirmed", "quorum was lost before the node confirmed that it stored the file")
	whyUpdateMissed      = define("update-missed", "the node went offline and will receive the new version when it rejoins")
)
