package lab

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"time"
)

// slowClock is the time of QEMU hosts. An emulated host on a loaded machine is about a hundred
// times slower than hardware. Slowing its clock extends every timeout of cmand, corosync and
// the kernel alike, including those that have no setting.
type slowClock struct {
	slowdown int
	epoch    time.Time // when the slow clock equaled real time
	tscKHz   int       // of the test machine; QEMU passes the counter through
}

func newSlowClock(slowdown int) (slowClock, error) {
	info, err := os.ReadFile("/proc/cpuinfo")
	match := regexp.MustCompile(`bogomips\s*: ([\d.]+)`).FindSubmatch(info)
	if match == nil {
		return slowClock{}, errors.Join(errors.New("cannot read bogomips from /proc/cpuinfo"), err)
	}
	bogomips, err := strconv.ParseFloat(string(match[1]), 64) // twice the TSC frequency in MHz
	return slowClock{slowdown, time.Now(), int(bogomips * 500)}, err
}

// kernelOption overstates the TSC frequency. It also replaces a calibration that fails under load.
func (c slowClock) kernelOption() string {
	return fmt.Sprintf(" tsc_early_khz=%d", c.tscKHz*c.slowdown)
}

// rtc returns QEMU's -rtc option, which synchronizes a booting host with the running ones.
func (c slowClock) rtc() string {
	now := c.epoch.Add(time.Since(c.epoch) / time.Duration(c.slowdown))
	return "base=" + now.UTC().Format("2006-01-02T15:04:05")
}
