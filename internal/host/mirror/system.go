package mirror

import (
	"context"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"

	"fangnetz/internal/host/drbd"
	"fangnetz/internal/sys/blockdev"
	"fangnetz/internal/sys/netlink"
)

// System is what a Keeper uses of its host. Tests replace Local with a model of DRBD.
type System interface {
	Devices(ctx context.Context) ([]drbd.Device, error)
	Admin(ctx context.Context, args ...string) error
	Outdate(ctx context.Context, device string) error
	IsWritten(device string) bool
	// AddressID is netlink.AddressID. It is negative if that is unknown.
	AddressID(ip string) int64
	// FilesStamp changes with the files in drbd.ConfigDir.
	FilesStamp() string
	Config(ctx context.Context) ([]drbd.Resource, error)
	// Settings loads the kernel module if necessary.
	Settings(ctx context.Context) (map[string]drbd.Settings, error)
	// Marks returns the stored marks, by resource. SetMark removes a mark if it is nil.
	Marks() map[string]*drbd.Mark
	SetMark(resource string, m *drbd.Mark) error
	// Trust returns what an earlier cmand of this boot has passed to SetTrust.
	Trust() Trust
	SetTrust(Trust)
}

// Local is the System of this host.
type Local struct {
	Dir string // holds the Trust
}

func (Local) Devices(ctx context.Context) ([]drbd.Device, error)  { return drbd.Read(ctx) }
func (Local) Outdate(ctx context.Context, device string) error    { return drbd.Outdate(ctx, device) }
func (Local) IsWritten(device string) bool                        { return blockdev.CheckUnwritten(device) != nil }
func (Local) Config(ctx context.Context) ([]drbd.Resource, error) { return drbd.ReadConfig(ctx) }

func (Local) Admin(ctx context.Context, args ...string) error {
	_, err := drbd.Admin(ctx, args...)
	return err
}

func (Local) AddressID(ip string) int64 {
	address, err := netip.ParseAddr(ip)
	if err != nil {
		return -1
	}
	id, err := netlink.AddressID(address)
	if err != nil {
		return -1
	}
	return id
}

func (Local) FilesStamp() (stamp string) {
	entries, _ := os.ReadDir(drbd.ConfigDir) // drbdadm reports what is missing
	for _, e := range entries {
		if info, err := e.Info(); err == nil {
			stamp += fmt.Sprintln(e.Name(), info.Size(), info.ModTime())
		}
	}
	return stamp
}

func (Local) Settings(ctx context.Context) (map[string]drbd.Settings, error) {
	if err := drbd.Load(ctx); err != nil {
		return nil, err
	}
	return drbd.ReadSettings(ctx)
}

func (Local) Marks() map[string]*drbd.Mark {
	marks := map[string]*drbd.Mark{}
	names, _ := fs.Glob(os.DirFS(drbd.MarkDir), "[^.]*") // the pattern is valid
	for _, name := range names {
		marks[name] = drbd.ReadMark(name)
	}
	return marks
}

func (Local) SetMark(resource string, m *drbd.Mark) error {
	if m == nil {
		return os.Remove(filepath.Join(drbd.MarkDir, resource))
	}
	return m.Write(resource)
}

// trustFile returns the name of an empty file whose modification time is Trust.At. Release 0.10 ignores the list of stale
// replicas. It knows only the second name, so after a rollback it doubts each disconnected replica that may be listed.
func (l Local) trustFile(listable bool) string {
	if listable {
		return filepath.Join(l.Dir, ".present-listable")
	}
	return filepath.Join(l.Dir, ".present")
}

func (l Local) Trust() (latest Trust) {
	for _, listable := range []bool{false, true} {
		if info, err := os.Stat(l.trustFile(listable)); err == nil && info.ModTime().After(latest.At) {
			latest = Trust{info.ModTime(), listable}
		}
	}
	return latest
}

func (l Local) SetTrust(t Trust) {
	os.Remove(l.trustFile(!t.Listable)) // it is usually missing
	if t.At.IsZero() {
		os.Remove(l.trustFile(t.Listable))
	} else {
		_ = os.WriteFile(l.trustFile(t.Listable), nil, 0o644) // without it, the next cmand only trusts less
	}
}
