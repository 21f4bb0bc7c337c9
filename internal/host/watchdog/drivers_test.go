package watchdog

import (
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// model imitates a watchdog driver of Linux 6.1. Its rules are those of drivers/watchdog/watchdog_dev.c, unless it is
// standalone.
type model struct {
	identity            string
	options             uint32
	timeout, pretimeout int
	least, most         int // the range of timeouts
	nowayout            bool
	standalone          bool // it has file operations of its own, as ipmi_watchdog does
	openErr, writeErr   error
	parameters          map[string]string

	mu                    sync.Mutex
	isOpen, magic, starts bool
	fed                   time.Time // zero while the timer is stopped
	outcome               string
	stops                 int
}

const usualOptions = unix.WDIOF_SETTIMEOUT | unix.WDIOF_KEEPALIVEPING | unix.WDIOF_MAGICCLOSE

// hpwdt panics at the NMI that the iLO raises 9 s before the timeout.
func hpwdt() *model {
	return &model{identity: "HPE iLO2+ HW Watchdog Timer", options: usualOptions | unix.WDIOF_PRETIMEOUT, timeout: 30, pretimeout: 9, least: 1, most: 8388}
}

// iTCO counts 4 to 1023 ticks of 0.6 s.
func iTCO() *model {
	return &model{identity: "iTCO_wdt", options: usualOptions, timeout: 30, least: 3, most: 614}
}

// ipmi announces no capability, and starts at its first keepalive.
func ipmi() *model {
	return &model{identity: "IPMI", timeout: 10, most: 6553, standalone: true, parameters: map[string]string{"ipmi_watchdog.action": "reset"}}
}

// wdat takes its range from the firmware's table.
func wdat() *model {
	return &model{identity: "wdat_wdt", options: usualOptions, timeout: 30, least: 2, most: 306}
}

func softdog() *model {
	return &model{identity: "Software Watchdog", options: usualOptions, timeout: 60, least: 1, most: 65535, parameters: map[string]string{"softdog.soft_noboot": "0"}}
}

func (m *model) with(change func(*model)) *model {
	defer m.lock()()
	change(m)
	return m
}

// lock lets the timer catch up, and returns the function that unlocks.
func (m *model) lock() func() {
	m.mu.Lock()
	switch unfed := time.Since(m.fed).Seconds(); {
	case m.fed.IsZero() || m.outcome != "":
	case m.pretimeout > 0 && unfed >= float64(m.timeout-m.pretimeout):
		m.outcome = "panic"
	case unfed >= float64(m.timeout):
		m.outcome = "reset"
	}
	return m.mu.Unlock
}

// fate returns what the device has done to the host.
func (m *model) fate() string {
	defer m.lock()()
	return m.outcome
}

func (m *model) ping() {
	if m.starts || !m.fed.IsZero() {
		m.fed, m.starts = time.Now(), false
	}
}

func (m *model) halt() { m.fed, m.starts, m.stops = time.Time{}, false, m.stops+1 }

func (m *model) open(string) (driver, error) {
	defer m.lock()()
	switch {
	case m.isOpen:
		return nil, unix.EBUSY
	case m.openErr != nil:
		return nil, m.openErr
	}
	if m.isOpen, m.starts = true, true; !m.standalone {
		m.ping()
	}
	return m, nil
}

func (m *model) support() (string, uint32, error)     { return m.identity, m.options, nil }
func (m *model) parameter(module, name string) string { return m.parameters[module+"."+name] }

func (m *model) get(request uint) (int, error) {
	defer m.lock()()
	if request == unix.WDIOC_GETPRETIMEOUT {
		return m.pretimeout, nil
	}
	return m.timeout, nil
}

func (m *model) set(request uint, value int) error {
	defer m.lock()()
	needs := map[uint]uint32{unix.WDIOC_SETTIMEOUT: unix.WDIOF_SETTIMEOUT, unix.WDIOC_SETPRETIMEOUT: unix.WDIOF_PRETIMEOUT}[request]
	switch {
	case m.options&needs != needs && !m.standalone:
		return unix.EOPNOTSUPP
	case request == unix.WDIOC_SETPRETIMEOUT:
		m.pretimeout = value
	case request == unix.WDIOC_SETOPTIONS && m.nowayout && !m.standalone:
		return unix.EBUSY
	case request == unix.WDIOC_SETOPTIONS:
		m.halt()
	case value < m.least || value > m.most:
		return unix.EINVAL
	case m.standalone:
		m.timeout = value
	default:
		if m.timeout = value; m.pretimeout >= value {
			m.pretimeout = 0
		}
		m.ping()
	}
	return nil
}

func (m *model) write(b byte) error {
	defer m.lock()()
	if m.magic = b == 'V'; m.writeErr == nil {
		m.ping()
	}
	return m.writeErr
}

func (m *model) close() error {
	defer m.lock()()
	if m.isOpen = false; m.magic && !m.nowayout {
		m.halt()
	}
	m.ping()
	return nil
}
