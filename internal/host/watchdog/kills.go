package watchdog

import (
	"net/url"
	"os"
	"path/filepath"
	"time"
)

// The process kills VMs when cmand may be dead. It therefore leaves one file for each killed VM beside its socket,
// which is in memory. The file's name is the VM's, and its text is killFormat, followed by any reason.

const (
	killFormat = "1\n"
	lapsedKill = killFormat + "lapsed\n"
)

// Kill is a VM that the watchdog process has killed.
type Kill struct {
	VM     string
	At     time.Time
	Lapsed bool // the short lease had run out
}

func killsDir(socket string) string { return filepath.Join(filepath.Dir(socket), "killed") }

func noteKill(socket, vm, text string) error {
	if err := os.MkdirAll(killsDir(socket), 0o700); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(killsDir(socket), url.PathEscape(vm)), []byte(text), 0o600)
}

// noteTime is how long a kill waits for its file.
const noteTime = 10 * time.Millisecond

// announceKill writes a VM's file before the kill, so that cmand does not take the loss for a crash.
func (p *process) announceKill(vm string) {
	noted, text := make(chan struct{}), killFormat
	if p.leases.page != nil && p.leases.Short().Lapsed(Uptime()) {
		text = lapsedKill
	}
	go func() {
		defer close(noted)
		if err := noteKill(p.o.Socket, vm, text); err != nil {
			p.queueLog(p.o.Warn, "cannot note the kill for the history", "vm", vm, "err", err)
		}
	}()
	select {
	case <-noted:
	case <-time.After(noteTime):
	}
}

// TakeKills returns the VMs that the watchdog process with this socket has killed since the previous call.
func TakeKills(socket string) (kills []Kill) {
	files, _ := os.ReadDir(killsDir(socket)) // the directory exists only after a kill
	for _, f := range files {
		vm, badName := url.PathUnescape(f.Name())
		info, err := f.Info()
		file := filepath.Join(killsDir(socket), f.Name())
		text, _ := os.ReadFile(file) // the kill counts even without its reason
		if err == nil && badName == nil && os.Remove(file) == nil {
			kills = append(kills, Kill{vm, info.ModTime(), string(text) == lapsedKill})
		}
	}
	return kills
}
