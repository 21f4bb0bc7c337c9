// Package mirrorsetup creates a DRBD resource on two hosts, for ccs --addmirror. Every step can be repeated.
package mirrorsetup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"fangnetz/internal/host/drbd"
	"fangnetz/internal/host/overwrite"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/atomicfile"
	"fangnetz/internal/sys/blockdev"
	"fangnetz/internal/sys/proc"
	"fangnetz/internal/sys/wait"
)

// Step is one part of the work on a host.
type Step string

// The steps, in their order. Survey changes nothing.
const (
	Survey  Step = "survey"
	Create  Step = "create"
	Connect Step = "connect"
)

// Request asks a host to take a step.
type Request struct {
	Step         Step
	Name, Device string
	Address      string // the name of the host on the replication link
	Uses         conf.StorageUses
	QuorumDisk   string
	Text         string // of the resource file, with its secret
	Last         bool   // the other host has taken this step
}

// Reply is the result of a step. Only Survey sets more than Problem and Unsupported.
type Reply struct {
	Problem   string
	Hostname  string
	Addresses []netip.Addr
	Size      int64
	ID        blockdev.ID
	Resources []drbd.Resource
	BusyPorts []int
	Text      string // of the resource file, if it exists
	Blank     bool   // the device has no metadata yet
	Data      int64  // the size of the mirror, if this host may have a whole copy
	// Unsupported is the result of drbd.Unsupported.
	Unsupported string
}

// connectTime covers three of DRBD's attempts to connect.
const connectTime = 35 * time.Second

func (q Request) file() string { return filepath.Join(drbd.ConfigDir, q.Name+".res") }

// Do takes a step on this host.
func Do(ctx context.Context, q Request) (r Reply) {
	err := CheckName(q.Name)
	switch {
	case err != nil:
	case q.Step == Survey:
		r, err = q.survey(ctx)
	case q.Step == Create:
		err = q.create(ctx)
	case q.Step == Connect:
		err = q.connect(ctx)
	}
	version, _ := drbd.Admin(ctx, "--version") // the survey reports a missing drbdadm
	if r.Unsupported = drbd.Unsupported(version); err != nil && r.Unsupported != "" {
		err = fmt.Errorf("%s (%w)", r.Unsupported, err)
	}
	if err != nil {
		return Reply{Problem: err.Error()}
	}
	return r
}

func (q Request) survey(ctx context.Context) (r Reply, err error) {
	if _, err := exec.LookPath("drbdadm"); err != nil {
		return r, errors.New("drbdadm is missing; install drbd-utils")
	}
	if !drbd.Loaded("") && proc.Run(ctx, exec.Command("modprobe", "--dry-run", "drbd")) != nil {
		return r, errors.New("the kernel has no module drbd")
	}
	if r.Resources, err = drbd.ReadConfig(ctx); err != nil {
		return r, err
	}
	if r.Addresses, err = net.DefaultResolver.LookupNetIP(ctx, "ip", q.Address); err != nil {
		return r, err
	}
	text, err := os.ReadFile(q.file())
	own, defined := r.resource(q.Name)
	if exists := defined || !errors.Is(err, fs.ErrNotExist); exists && !(own.Generated && own.File() == q.file()) {
		return r, fmt.Errorf("%s exists, and ccs has not written it; choose another name", cmp.Or(own.File(), q.file()))
	}
	device := blockdev.Numbered("", blockdev.Number(q.Device))
	r.Text, r.Size, r.ID = string(text), device.Size(), device.ID()
	if r.Blank, err = q.checkDevice(ctx, r); err != nil {
		return r, err
	}
	if r.Data, err = q.dataSize(ctx, r); err != nil {
		return r, err
	}
	r.BusyPorts = listeningPorts()
	r.Hostname, err = os.Hostname()
	return r, err
}

func (r Reply) resource(name string) (drbd.Resource, bool) {
	if i := slices.IndexFunc(r.Resources, func(o drbd.Resource) bool { return o.Name == name }); i >= 0 {
		return r.Resources[i], true
	}
	return drbd.Resource{}, false
}

// checkDevice returns an error unless the device is blank and unused, or already belongs to the resource.
func (q Request) checkDevice(ctx context.Context, r Reply) (blank bool, _ error) {
	if _, err := os.Stat(q.Device); errors.Is(err, fs.ErrNotExist) {
		return false, fmt.Errorf("%s does not exist; check the name, or create the volume with lvcreate", q.Device)
	}
	device := blockdev.Numbered("", blockdev.Number(q.Device))
	if blockdev.Number(q.Device) == "" || strings.HasPrefix(device.Name(), "drbd") {
		return false, fmt.Errorf("%s is not a disk, a partition or a logical volume", q.Device)
	}
	for _, other := range r.Resources {
		overlaps := func(v drbd.Volume) bool { return device.Overlaps(blockdev.Named("", v.Disk)) }
		if other.Name != q.Name && slices.ContainsFunc(other.Self.Volumes, overlaps) {
			return false, fmt.Errorf("%s is in use: it belongs to DRBD resource %s (%s)", q.Device, other.Name, other.Place)
		}
	}
	if r.Text != "" {
		s, err := q.state(ctx)
		if attached := s.Up && s.Disk != drbd.Diskless; err != nil || attached {
			return false, err
		}
		found, err := overwrite.Signatures(ctx, q.Device)
		if err != nil || slices.Contains(found, "drbd") {
			return false, err
		}
	}
	users := overwrite.StoredUsers("", q.Uses)
	users.QuorumDisk = q.QuorumDisk
	return true, users.Check(ctx, q.Device)
}

// dataSize returns Reply.Data. A resource that is down is assumed to fill its device.
func (q Request) dataSize(ctx context.Context, r Reply) (int64, error) {
	switch s, err := q.state(ctx); {
	case err != nil, r.Blank, s.Disk == drbd.Inconsistent, s.Disk == drbd.Diskless:
		return 0, err
	case s.Up:
		return s.Size << 10, nil
	}
	return capacity(r.Size), nil
}

func (q Request) state(ctx context.Context) (drbd.State, error) {
	if !drbd.Loaded("") {
		return drbd.State{}, nil
	}
	devices, err := drbd.Read(ctx)
	return drbd.StateOf(devices, q.Name), err
}

// create writes the file before the metadata, so that a repeated command recognizes that metadata as its own.
func (q Request) create(ctx context.Context) error {
	r, err := q.survey(ctx)
	if err = cmp.Or(err, drbd.Load(ctx)); err != nil {
		return err
	}
	if r.Text == "" {
		if err := atomicfile.WriteFile(q.file(), []byte(q.Text), 0o600); err != nil {
			return err
		}
		if _, err := drbd.ReadConfig(ctx); err != nil { // one bad file would disable the handlers of all resources
			return errors.Join(err, os.Remove(q.file()))
		}
	}
	if r.Blank {
		if err := q.insist(ctx, "create-md", "--force"); err != nil {
			return err
		}
	}
	return q.insist(ctx, "adjust")
}

// insist repeats a command, because cmand tries to bring the new resource up at the same time.
func (q Request) insist(ctx context.Context, args ...string) error {
	for attempt := 1; ; attempt++ {
		if _, err := drbd.Admin(ctx, append(args, q.Name)...); err == nil || attempt == 3 || wait.Sleep(ctx, time.Second) != nil {
			return err
		}
	}
}

// connect waits for the peer, and declares two new disks equal. DRBD itself fills a new disk from one that has data.
func (q Request) connect(ctx context.Context) error {
	const neverUsed = "0000000000000004:" // the generation identifier of new metadata
	for deadline := time.Now().Add(connectTime); time.Now().Before(deadline) && ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
		switch s, err := q.state(ctx); {
		case err != nil, s.InSync(), s.Syncing:
			return err
		case s.Connected && s.Disk == drbd.Inconsistent && s.PeerDisk == drbd.Inconsistent:
			generation, err := drbd.Admin(ctx, "get-gi", q.Name)
			if err != nil || !strings.HasPrefix(generation, neverUsed) {
				return cmp.Or(err, errors.New("neither node has a whole copy; remove the mirror, and restore a backup"))
			}
			if !q.Last {
				return nil
			}
			if _, err := drbd.Admin(ctx, "new-current-uuid", "--clear-bitmap", q.Name+"/0"); err != nil {
				return err
			}
		}
	}
	return fmt.Errorf("DRBD does not connect; open the TCP port in %s between the nodes, and see dmesg", q.file())
}

// listener matches a socket in the state LISTEN in /proc/net/tcp.
var listener = regexp.MustCompile(`:([0-9A-F]{4}) 0+:0000 0A `)

// listeningPorts binds no port to test it, because DRBD stops connecting if it finds its own port taken.
func listeningPorts() (ports []int) {
	for _, file := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		text, _ := os.ReadFile(file) // IPv6 may be disabled
		for _, found := range listener.FindAllSubmatch(text, -1) {
			port, _ := strconv.ParseInt(string(found[1]), 16, 32) // the pattern has checked it
			ports = append(ports, int(port))
		}
	}
	return ports
}
