package cluster

// Fault is the reason why a VM that libvirt has started does not work. The empty value means that the VM
// works.
type Fault string

// The faults of a started VM.
const (
	FaultIO        Fault = "io"        // paused by an I/O error
	FaultFull      Fault = "full"      // paused because its storage is full
	FaultWatchdog  Fault = "watchdog"  // paused by its watchdog device
	FaultPaused    Fault = "paused"    // paused unexpectedly for any other reason
	FaultDead      Fault = "dead"      // its QEMU process is gone, and libvirtd has not confirmed that
	FaultErrors    Fault = "errors"    // running, but its disk requests fail
	FaultStalled   Fault = "stalled"   // running, but a disk request stays outstanding
	FaultSilent    Fault = "silent"    // running; a disk completes no requests, and it is unknown whether it has any
	FaultHung      Fault = "hung"      // running, but its agent, disks and network are silent
	FaultSuspended Fault = "suspended" // paused by an administrator; the cluster only shows it
)

// IsFailure reports whether a guest with this fault is known to have failed, whatever the state of its node.
func (f Fault) IsFailure() bool {
	return f != "" && f != FaultSilent && f != FaultSuspended && f != FaultHung
}

// OfRequests reports whether the fault is an answer to a DiskQuery.
func (f Fault) OfRequests() bool { return f == FaultErrors || f == FaultStalled || f == FaultSilent }

// DiskQuery asks whether the disk requests of a running guest fail or hang.
type DiskQuery struct {
	Reported Fault // what the cluster knows so far
	// Drain asks to resolve FaultSilent by a test that freezes the guest for as long as a request hangs.
	Drain bool
}
