package storage

import (
	"context"
	"errors"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"fangnetz/internal/sys/mounts"
	"fangnetz/internal/sys/wait"
)

// After a power failure, a NAS or an array may boot later than the hosts. systemd tries a mount only once, and
// open-iscsi gives up after two minutes. cmand repeats both until they have succeeded once in this boot, so that it
// does not undo an administrator's umount or logout.

// latePause is the time between two attempts.
const latePause = 10 * time.Second

// attachment is a mount or a login that the host makes at boot.
type attachment struct {
	name    string
	command []string
	present bool
	// onDemand is set while autofs waits for the first access. systemd removes it after five failed mounts.
	onDemand bool
}

// ISCSITargets returns the iSCSI targets that the host has a record of, with the node.startup of each portal.
func (h Host) ISCSITargets() map[string][]string {
	targets := map[string][]string{}
	for _, dir := range []string{h.path("/etc/iscsi/nodes"), h.path("/var/lib/iscsi/nodes")} {
		portals, _ := filepath.Glob(dir + "/*/*")
		interfaces, _ := filepath.Glob(dir + "/*/*/*")
		for _, record := range append(portals, interfaces...) {
			target, _, _ := strings.Cut(strings.TrimPrefix(record, dir+"/"), "/")
			text, _ := os.ReadFile(record) // a portal can be a directory
			for line := range strings.Lines(string(text)) {
				if startup, found := strings.CutPrefix(strings.TrimSpace(line), "node.startup = "); found {
					targets[target] = append(targets[target], startup)
				}
			}
		}
	}
	return targets
}

// ISCSIPortals returns the names or addresses of the portals that the host has a record of.
func (h Host) ISCSIPortals() (hosts []string) {
	for _, dir := range []string{h.path("/etc/iscsi/nodes"), h.path("/var/lib/iscsi/nodes")} {
		portals, _ := filepath.Glob(dir + "/*/*,*") // HOST,PORT[,GROUP]
		for _, portal := range portals {
			host, _, _ := strings.Cut(filepath.Base(portal), ",")
			hosts = append(hosts, host)
		}
	}
	return hosts
}

func (h Host) attachments() (all []attachment) {
	sessions, _ := filepath.Glob(h.path("/sys/class/iscsi_session/session*/targetname"))
	for target, startups := range h.ISCSITargets() {
		loggedIn := slices.ContainsFunc(sessions, func(file string) bool {
			return strings.TrimSpace(h.read(strings.TrimPrefix(file, h.Root))) == target
		})
		if slices.Contains(startups, "automatic") {
			all = append(all, attachment{name: target, command: []string{"iscsiadm", "-m", "node", "-T", target, "--loginall=automatic"}, present: loggedIn})
		}
	}
	active, err := mounts.Active(h.Root)
	for _, m := range mounts.Fstab(h.Root) {
		atBoot := !m.Has("noauto") || m.Has("x-systemd.automount")
		if err != nil || !m.Served() || !atBoot || m.Has("x-cmand.noauto") {
			continue
		}
		a := attachment{name: m.Point, command: []string{"mount", "--target", m.Point}}
		if m.Has("bg") { // mount would report success before the share is mounted
			a.command = append(a.command, "-o", "fg")
		}
		for _, o := range active {
			a.present = a.present || o.Point == m.Point && o.Type != "autofs"
			a.onDemand = a.onDemand || o.Point == m.Point && o.Type == "autofs"
		}
		all = append(all, a)
	}
	return all
}

// AttachLate repeats the mounts of network shares and the iSCSI logins that have failed at boot, each on a host from
// `open`, until all have succeeded or ctx ends. `marks` is a directory that is emptied at boot.
func AttachLate(ctx context.Context, open func() Host, marks string, log *slog.Logger) {
	var wg sync.WaitGroup
	for _, a := range open().attachments() {
		mark := filepath.Join(marks, url.PathEscape(a.name))
		if _, err := os.Stat(mark); err == nil {
			continue
		}
		wg.Go(func() {
			if !open().attach(ctx, a, log) {
				return
			}
			if err := errors.Join(os.MkdirAll(marks, 0o755), os.WriteFile(mark, []byte("1\n"), 0o644)); err != nil {
				log.Warn("cannot note that the storage is attached", "storage", a.name, "err", err)
			}
		})
	}
	wg.Wait()
}

// attach reports whether the storage has become present, or is no longer configured.
func (h Host) attach(ctx context.Context, a attachment, log *slog.Logger) bool {
	for logged := false; ; {
		all := h.attachments()
		i := slices.IndexFunc(all, func(o attachment) bool { return o.name == a.name && !o.present })
		if i < 0 {
			return true
		}
		if !all[i].onDemand {
			_, err := h.System.Run(ctx, a.command...)
			if err == nil {
				log.Info("attached storage that was missing at boot", "storage", a.name)
				return true
			}
			if !logged {
				logged = true
				log.Warn("storage is missing since the boot; retrying", "storage", a.name, "err", err)
			}
		}
		if wait.Sleep(ctx, latePause) != nil {
			return false
		}
	}
}
