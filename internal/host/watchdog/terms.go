package watchdog

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"fangnetz/internal/model/timing"
)

// longestSeconds is the longest timeout that is requested from a driver.
const longestSeconds = 600

// softdogIdentity names the driver that is only a timer of the kernel.
const softdogIdentity = "Software Watchdog"

// terms is what a driver says that it will do after the last keepalive.
type terms struct {
	timeout    time.Duration // the host is reset; 0 if the driver does not tell
	pretimeout time.Duration // this much earlier, the driver may panic
}

// window returns the longest harmless pause between two keepalives.
func (t terms) window() time.Duration { return max(time.Second, t.timeout-t.pretimeout) }

func readTerms(d driver) terms {
	read := func(request uint) time.Duration {
		if seconds, err := d.get(request); err == nil {
			return time.Duration(max(0, seconds)) * time.Second
		}
		return 0
	}
	return terms{read(unix.WDIOC_GETTIMEOUT), read(unix.WDIOC_GETPRETIMEOUT)}
}

// negotiate sets the shortest timeout that the driver accepts and that is at least `wanted`. It trusts only what it
// reads back. It ignores the capability flags, because ipmi_watchdog announces none and has all.
func negotiate(d driver, wanted time.Duration) terms {
	// The pretimeout goes first. With a timeout of 10 s, that of hpwdt would leave 1 s until a panic.
	if readTerms(d).pretimeout > 0 {
		_ = d.set(unix.WDIOC_SETPRETIMEOUT, 0)
	}
	if fixed := readTerms(d).pretimeout; fixed > 0 {
		// The peers learn the timeout once, so it must not grow with a later watchdog_timeout.
		wanted = timing.DeviceTimeout + fixed
	}
	seconds := int((wanted + time.Second - 1) / time.Second)
	for errors.Is(d.set(unix.WDIOC_SETTIMEOUT, seconds), unix.EINVAL) && seconds < longestSeconds {
		seconds++
	}
	return readTerms(d)
}

// prolong sets a long timeout, which outlasts the end of a host's shutdown.
func prolong(d driver) terms {
	seconds := longestSeconds
	for errors.Is(d.set(unix.WDIOC_SETTIMEOUT, seconds), unix.EINVAL) && seconds > 1 {
		seconds--
	}
	return readTerms(d)
}

// identify returns the driver's name, and an error if its expiry would leave the host running.
func identify(d driver) (string, error) {
	identity, options, err := d.support()
	switch {
	case err != nil:
		return "", fmt.Errorf("it is not a watchdog device: %v", err)
	case options&unix.WDIOF_ALARMONLY != 0:
		err = fmt.Errorf("its driver, %s, only raises an alarm", identity)
	case identity == "IPMI" && d.parameter("ipmi_watchdog", "action") == "none":
		err = errors.New("ipmi_watchdog has action=none")
	case identity == softdogIdentity && !slices.Contains([]string{"", "0"}, d.parameter("softdog", "soft_noboot")):
		err = errors.New("softdog was loaded with soft_noboot")
	}
	return identity, err
}
