package cluster

// EntryKind says what a history entry is about. The kind of a request is its Verb. Scripts read these values.
type EntryKind string

// The kinds other than verbs. clustat(8) explains each.
const (
	EntryStart         EntryKind = "start"
	EntryRecover       EntryKind = "recover"
	EntryFailback      EntryKind = "failback"
	EntryBalance       EntryKind = "balance"
	EntryLeave         EntryKind = "leave"
	EntryRemove        EntryKind = "remove"
	EntryAdopt         EntryKind = "adopt"
	EntryDoubled       EntryKind = "doubled"
	EntryManualStart   EntryKind = "manual-start"
	EntryDestroy       EntryKind = "destroy"
	EntryHardStop      EntryKind = "hard-stop" // derived from the account of hard stops, and never stored
	EntryDegraded      EntryKind = "degraded"
	EntryMoveDisk      EntryKind = "move-disk"
	EntryWait          EntryKind = "wait"
	EntryReady         EntryKind = "ready"
	EntryPostpone      EntryKind = "postpone"
	EntryHold          EntryKind = "hold"
	EntryAnnounce      EntryKind = "announce"
	EntryEject         EntryKind = "eject"
	EntryReplaceDisk   EntryKind = "replace-disk"
	EntryMoveDisplay   EntryKind = "move-display"
	EntryOwnDefinition EntryKind = "ignore-definition"
	EntryGrowDisk      EntryKind = "grow-disk"
	EntryLendDisk      EntryKind = "lend-disk"
	EntryGuardOverride EntryKind = "guard-override"
	EntryRecord        EntryKind = "record"
	EntryRestore       EntryKind = "restore"
	EntryConsoleOpen   EntryKind = "console-open"
	EntryConsoleClose  EntryKind = "console-close"

	EntryFence           EntryKind = "fence"
	EntryUnfence         EntryKind = "unfence"
	EntryEvict           EntryKind = "evict"
	EntryPowerOn         EntryKind = "power-on"
	EntryLeaveRequest    EntryKind = "leave-request"
	EntryRebootRequest   EntryKind = "reboot-request"
	EntryCancelReboot    EntryKind = "cancel-reboot"
	EntryReboot          EntryKind = "reboot"
	EntryRebootSkipped   EntryKind = "reboot-skipped"
	EntryRebootCancelled EntryKind = "reboot-cancelled"

	EntryUpdate   EntryKind = "update"
	EntryQuorum   EntryKind = "quorum"
	EntryVote     EntryKind = "vote"
	EntryExpected EntryKind = "expected"
	EntryRing     EntryKind = "ring"
	EntryShutdown EntryKind = "shutdown"
)

// Entry returns the kind of a request's history entry.
func (v Verb) Entry() EntryKind { return EntryKind(v) }

// Effect is what a successful operation does to the place of its service.
type Effect int

// The effects.
const (
	Remarks   Effect = iota // the entry says nothing about the place
	Stays                   // the service keeps running on From
	Ends                    // the instance on From has ended; another may have started before the entry was written
	Moves                   // the service leaves From and runs on To; either may be 0
	MovesLive               // the same, and a VM keeps running meanwhile
)

// EntryKinds lists the kinds of entries by their effect.
var EntryKinds = map[Effect][]EntryKind{
	Stays: {Freeze.Entry(), Unfreeze.Entry(), Convalesce.Entry(), Pause.Entry(), Resume.Entry(), Reset.Entry(), EntryDegraded, EntryMoveDisk},
	Ends:  {EntryDestroy},
	Moves: {Enable.Entry(), Disable.Entry(), Stop.Entry(), Relocate.Entry(), Restart.Entry(), ForceOff.Entry(),
		EntryStart, EntryManualStart, EntryRecover, EntryLeave, EntryRemove, EntryAdopt, EntryDoubled},
	MovesLive: {Migrate.Entry(), Drain.Entry(), Undrain.Entry(), Rebalance.Entry(), EntryFailback, EntryBalance},
	Remarks: {Lock.Entry(), Unlock.Entry(), MaintenanceOn.Entry(), MaintenanceOff.Entry(),
		EntryWait, EntryReady, EntryPostpone, EntryHold, EntryAnnounce, EntryEject, EntryReplaceDisk, EntryGrowDisk, EntryLendDisk, EntryMoveDisplay,
		EntryOwnDefinition, EntryHardStop, EntryGuardOverride, EntryRecord, EntryRestore, EntryConsoleOpen, EntryConsoleClose,
		EntryFence, EntryUnfence, EntryEvict, EntryPowerOn, EntryLeaveRequest,
		EntryRebootRequest, EntryCancelReboot, EntryReboot, EntryRebootSkipped, EntryRebootCancelled,
		EntryUpdate, EntryQuorum, EntryVote, EntryExpected, EntryRing, EntryShutdown},
}

var effects = func() map[EntryKind]Effect {
	all := map[EntryKind]Effect{}
	for effect, kinds := range EntryKinds {
		for _, k := range kinds {
			all[k] = effect
		}
	}
	return all
}()

// Known reports whether EntryKinds has the kind. A later release may write others.
func (k EntryKind) Known() bool {
	_, known := effects[k]
	return known
}

// Effect classifies a kind. An unknown one is a remark.
func (k EntryKind) Effect() Effect { return effects[k] }
