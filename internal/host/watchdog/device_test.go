package watchdog

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"
)

func devicesOf(t *testing.T, open func(string) (driver, error)) *devices {
	s := &devices{open: open, warn: func(text string, args ...any) { t.Log(text, args) }, parked: map[string]*device{}}
	t.Cleanup(func() {
		for _, d := range s.parked {
			d.endPetting()
		}
	})
	return s
}

func survivesAnHour(t *testing.T, m *model, when string) {
	t.Helper()
	time.Sleep(time.Hour)
	if fate := m.fate(); fate != "" {
		t.Fatalf("%s %s", fate, when)
	}
}

// A device spares a healthy host, also a disarmed one, and ends a hung host within the time that it has reported.
func TestDrivers(t *testing.T) {
	for _, nowayout := range []bool{false, true} {
		for name, tt := range map[string]struct {
			m           *model
			asked, want time.Duration // in seconds
			fate        string
		}{
			"hpwdt":                      {hpwdt(), 10, 10, "reset"},
			"hpwdt with a short timeout": {hpwdt(), 5, 5, "reset"},
			"a fixed pretimeout":         {hpwdt().with(func(m *model) { m.options = usualOptions }), 10, 19, "panic"},
			"a fixed timeout":            {hpwdt().with(func(m *model) { m.options, m.timeout = 0, 11 }), 10, 11, "panic"},
			"iTCO_wdt":                   {iTCO(), 10, 10, "reset"},
			"iTCO_wdt below its range":   {iTCO(), 2, 3, "reset"},
			"ipmi_watchdog":              {ipmi(), 5, 5, "reset"},
			"ipmi_watchdog with an NMI":  {ipmi().with(func(m *model) { m.timeout, m.pretimeout = 60, 30 }), 10, 10, "reset"},
			"wdat_wdt":                   {wdat(), 10, 10, "reset"},
			"wdat_wdt with a long least": {wdat().with(func(m *model) { m.least = 20 }), 10, 20, "reset"},
			"softdog":                    {softdog(), 10, 10, "reset"},
		} {
			if tt.m.nowayout = nowayout; nowayout {
				name += " and nowayout"
			}
			t.Run(name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s := devicesOf(t, tt.m.open)
					healthy := func(d *device, err error) *device {
						if err != nil || d.timeout != tt.want*time.Second {
							t.Fatalf("armed %+v, %v; want %d s", d, err, tt.want)
						}
						d.until.Store(int64(unlimited)) // allow reads the real clock
						survivesAnHour(t, tt.m, "of a healthy host")
						return d
					}
					d := healthy(s.arm("w", tt.asked*time.Second))
					if d = healthy(s.retime(d, tt.asked*time.Second)); tt.m.stops > 0 {
						t.Error("a change of the timeout has stopped the timer")
					}
					s.disarm(d)
					survivesAnHour(t, tt.m, "of a disarmed host")
					healthy(s.arm("w", tt.asked*time.Second)).endPetting()
					if time.Sleep(tt.want * time.Second); tt.m.fate() != tt.fate {
						t.Errorf("a hung host gets %q; want %q", tt.m.fate(), tt.fate)
					}
				})
			})
		}
	}
}

func TestDevicesThatCannotReset(t *testing.T) {
	for want, m := range map[string]*model{
		"firmware may forbid": iTCO().with(func(m *model) { m.openErr = unix.EIO }),
		"action=none":         ipmi().with(func(m *model) { m.parameters["ipmi_watchdog.action"] = "none" }),
		"refuses a keepalive": ipmi().with(func(m *model) { m.writeErr = unix.EINVAL }),
		"soft_noboot":         softdog().with(func(m *model) { m.parameters["softdog.soft_noboot"] = "1" }),
		"raises an alarm":     wdat().with(func(m *model) { m.options, m.nowayout = usualOptions|unix.WDIOF_ALARMONLY, true }),
	} {
		synctest.Test(t, func(t *testing.T) {
			if _, err := devicesOf(t, m.open).arm("w", 10*time.Second); err == nil || !strings.Contains(err.Error(), want) {
				t.Fatalf("arm = %v; want %q", err, want)
			}
			survivesAnHour(t, m, "after "+want)
		})
	}
}

func TestFileIsNoDevice(t *testing.T) {
	file := writeFile(t, t.TempDir(), "watchdog", "text")
	for _, path := range []string{file, os.DevNull} {
		if _, err := devicesOf(t, openDriver).arm(path, time.Second); err == nil || !strings.Contains(err.Error(), "not a watchdog device") {
			t.Errorf("arm(%s) = %v", path, err)
		}
	}
	if text, _ := os.ReadFile(file); string(text) != "text" {
		t.Errorf("the file now has %q", text)
	}
}

func TestChangedTimeoutIsRestored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := ipmi()
		d, err := devicesOf(t, m.open).arm("w", 10*time.Second)
		if err != nil {
			t.Fatal(err)
		}
		defer d.endPetting()
		d.until.Store(int64(unlimited))
		m.with(func(m *model) { m.timeout, m.pretimeout = 300, 10 })
		if time.Sleep(d.timeout / 2); readTerms(m) != d.terms {
			t.Errorf("the driver has %+v; want %+v", readTerms(m), d.terms)
		}
	})
}

func TestProcessStaysForNowayout(t *testing.T) {
	m := softdog().with(func(m *model) { m.nowayout = true })
	s := serveOn(t, filepath.Join(shortDir(t), "s"), nil, func(o *Options) { o.openDriver = m.open })
	for range 2 {
		c, _ := s.client(t)
		configure(t, c, Config{Timeout: time.Hour, Device: "w", DeviceTimeout: time.Minute}, Armed{Device: true, Driver: m.identity, DeviceTimeout: time.Minute})
		if err := c.Disarm(t.Context()); err != nil {
			t.Fatal(err)
		}
		if armed, err := Describe(t.Context(), s.socket); err != nil || armed.Device || readTerms(m).timeout != longestSeconds*time.Second {
			t.Fatalf("after Disarm: %+v, %v, %+v", armed, err, readTerms(m))
		}
	}
}

func writeFile(t *testing.T, dir, name, text string) string {
	path := filepath.Join(dir, name)
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestHolderIsNamed(t *testing.T) {
	for name, want := range map[string]string{"systemd": "RuntimeWatchdogSec=0", "wdmd": "wdmd (process 1) holds"} {
		proc := t.TempDir()
		writeFile(t, proc, "1/comm", name+"\n")
		if err := os.Symlink("/dev/watchdog0", writeFile(t, proc, "1/fd/1", "")+"0"); err != nil {
			t.Fatal(err)
		}
		if err := openError(proc, "/dev/watchdog", unix.EBUSY); !strings.Contains(err.Error(), want) {
			t.Errorf("openError = %v; want %q", err, want)
		}
	}
}

func TestModuleParameter(t *testing.T) {
	const loaded = "<6>[ 1.0] softdog: initialized. soft_noboot="
	for _, tt := range []struct{ file, text, log, want string }{
		{"sys/module/softdog/parameters/soft_noboot", "1\n", "", "1"},
		{"proc/cmdline", "quiet softdog.soft_noboot=1", "", "1"},
		{"etc/modprobe.d/a.conf", "options softdog soft_margin=5 soft_noboot=1", "", "1"},
		{"etc/modprobe.d/a.conf", "# options softdog soft_noboot=1", "", ""},
		{"etc/modprobe.d/a.conf", "options softdog soft_noboot=1", loaded + "1 soft_margin=60\n" + loaded + "0 soft_margin=60\n", "0"},
	} {
		root := t.TempDir()
		writeFile(t, root, tt.file, tt.text)
		if got := moduleParameter(root, []byte(tt.log), "softdog", "soft_noboot"); got != tt.want {
			t.Errorf("%+v: got %q", tt, got)
		}
	}
}

// After a stall of the whole host, a keepalive can be due before the event loop has permitted it again.
func TestSkippedKeepaliveIsMadeUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := softdog()
		d, err := devicesOf(t, m.open).arm("w", 9*time.Second)
		if err != nil {
			t.Fatal(err)
		}
		defer d.endPetting()
		d.until.Store(0)
		time.Sleep(8500 * time.Millisecond)
		d.until.Store(int64(unlimited))
		time.Sleep(400 * time.Millisecond)
		d.until.Store(0) // the next regular keepalive would coincide with the reset
		if time.Sleep(8 * time.Second); m.fate() != "" {
			t.Fatalf("a host that was permitted a keepalive in time gets %q", m.fate())
		}
		if time.Sleep(time.Second); m.fate() != "reset" {
			t.Errorf("a host without that permission gets %q; want a reset", m.fate())
		}
	})
}
