// Package watchdog resets a node that has lost its quorum: a process beside
// cmand, as sbd's inquisitor is, that cmand feeds as long as its node is quorate
// and hears itself in the ring, or runs nothing.
//
// With T the time-out of its configuration (cluster.conf: <rm
// inquorate_timeout>) and no food for T/2 it kills the node's machines, which
// it finds without libvirt (processes.go). What still runs after T, or may
// run, costs the node a reset: the watchdog device (watchdog(4)) is not petted
// any more, and reboot(2) is called, without a sync. Where the kernel is too
// sick for that, the device resets the node after its own time-out W. So
// nothing runs T after the last food, or T + W where only the device was left.
//
// [Serve] is the process, [Client] is cmand's end of its socket. The process
// outlives cmand: a cmand that was killed costs nothing when it is back within
// T/2. What is decided is in judge.go, without clock and processes.
package watchdog

import (
	"time"

	"golang.org/x/sys/unix"
)

// Config is what a Client asks the process to do.
type Config struct {
	// VMs are the guests that may not run here without food, by the name
	// that QEMU was given. All other QEMUs are left alone.
	VMs []string `json:"machines"`
	// Services is the folder with a file NAME.json for each service that may run
	// here, "" for none. They cannot be killed: where one is left after T, or cmand
	// does not live to stop it, the node is reset.
	Services string `json:"services,omitempty"`
	// Suspended is set in maintenance mode: the timeout never expires.
	Suspended bool `json:"suspended,omitempty"`
	// Timeout is T, between 100 ms and a day.
	Timeout time.Duration `json:"timeout"`
	// Device is the watchdog device, "" for none.
	Device string `json:"device"`
	// DeviceTimeout is W. Drivers count in whole seconds, and may round.
	DeviceTimeout time.Duration `json:"device_timeout"`
}

// Armed says what the process has in hand.
type Armed struct {
	// Device tells whether the watchdog device is open. It is not where there
	// is none, or another program has it; the process works without.
	Device bool `json:"device"`
	// DeviceTimeout is W as the driver took it; 0 without a device.
	DeviceTimeout time.Duration `json:"device_timeout"`
	// Services says that the process looks for services: one of an earlier release
	// does not.
	Services bool `json:"services,omitempty"`
}

// FeedTime is how often at least a healthy cmand feeds.
const FeedTime = 3 * time.Second

// monotonic is the time of CLOCK_MONOTONIC, which is the same in all
// processes of a host and stands still while the host is suspended.
func monotonic() time.Duration {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &ts); err != nil {
		panic("no monotonic clock: " + err.Error()) // there is none without it on Linux
	}
	return time.Duration(ts.Nano())
}
