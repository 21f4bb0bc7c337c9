package mirrorsetup

import (
	"cmp"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"fangnetz/internal/host/drbd"
	"fangnetz/internal/host/ringrules"
)

const (
	firstPort = 7788
	minSize   = 4 << 20
)

var (
	validName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_.-]{0,62}$`)
	// reserved matches the names that drbdadm would take for a device or for all resources.
	reserved    = regexp.MustCompile(`^(all|(minor-|drbd)?[0-9]+)$`)
	validDevice = regexp.MustCompile(`^/dev/[A-Za-z0-9_.:+@/-]+$`)
)

// CheckName returns an error if a text cannot name a resource.
func CheckName(name string) error {
	if !validName.MatchString(name) || reserved.MatchString(name) {
		return fmt.Errorf("%q cannot name a DRBD resource; use letters, digits, '_', '.' and '-', and neither 'all' nor a device number", name)
	}
	return nil
}

// CheckDevice returns an error if a path cannot stand in a resource file.
func CheckDevice(path string) error {
	if !validDevice.MatchString(path) {
		return fmt.Errorf("%q is not the path of a device in /dev", path)
	}
	return nil
}

// Side is one node of a mirror, with its survey.
type Side struct {
	Node, Device string
	Reply
}

// IsLogicalVolume reports whether the device is one. LVM does not search those for further volumes.
func (s Side) IsLogicalVolume() bool { return strings.HasPrefix(string(s.ID), "LVM-") }

// Plan is the resource that both nodes will have.
type Plan struct {
	Path string // for libvirt
	Port int
	Text string
}

const resourceFormat = drbd.Header + ` Keep it the same on both nodes.
resource "%s" {
	device minor %d;
	meta-disk internal;
	net {
		protocol C;
		cram-hmac-alg sha256;
		shared-secret "%s";
		max-buffers 16384; # by default, a resynchronization cannot exceed 40 MiB/s
		ping-int 1; # by default, the guests stall for over 10 s when the peer is lost
		ping-timeout 30; # in tenths of a second
		socket-check-timeout 5; # by default, each connection first waits for ping-timeout
	}
	disk {
		fencing resource-and-stonith;
		on-io-error detach;
		c-fill-target 1M;
		c-max-rate 300M;
		c-min-rate 10M; # by default, a busy guest slows a resynchronization to 250 KiB/s
	}
	handlers {
		fence-peer ` + drbd.Handler + `;
	}
%s}
`

// Choose plans a new resource, or completes the one that an earlier command has begun.
func Choose(name string, sides [2]Side, secret string) (Plan, error) {
	a, b := sides[0], sides[1]
	// Cloned hosts have equal IDs for their volumes. If such a device is shared, the second host refuses the first one's metadata.
	switch cloneable := a.IsLogicalVolume() || strings.HasPrefix(string(a.ID), "loop"); {
	case a.ID != "" && a.ID == b.ID && !cloneable:
		return Plan{}, fmt.Errorf("both nodes see the same disk at %s (%s); a mirror needs a local disk in each", a.Device, a.ID)
	case a.Hostname == b.Hostname:
		return Plan{}, fmt.Errorf("both nodes have the host name %s", a.Hostname)
	case min(a.Size, b.Size) < minSize:
		return Plan{}, fmt.Errorf("a device needs at least %d MiB", minSize>>20)
	case a.Text != "":
		return resume(name, a, b)
	case b.Text != "":
		return resume(name, b, a)
	}
	var volume drbd.Volume
	busy := slices.Concat(a.BusyPorts, b.BusyPorts)
	for _, r := range slices.Concat(a.Resources, b.Resources) {
		for _, h := range append([]drbd.Host{r.Self}, r.Peers...) {
			busy = append(busy, h.Address.Port)
			for _, v := range h.Volumes {
				volume.Device.Minor = max(volume.Device.Minor, v.Device.Minor+1)
			}
		}
	}
	p := Plan{Path: volume.Path(), Port: firstPort}
	for slices.Contains(busy, p.Port) {
		p.Port++
	}
	candidates := map[string][]netip.Addr{}
	for _, s := range sides {
		for _, address := range s.Addresses {
			if !address.IsLoopback() {
				candidates[s.Node] = append(candidates[s.Node], address.Unmap())
			}
		}
	}
	addresses, hosts := ringrules.Choose(candidates), ""
	for _, s := range sides {
		address, family := addresses[s.Node], "ipv4"
		if !address.IsValid() {
			return p, fmt.Errorf("%s has no usable address on the replication link; check /etc/hosts", s.Node)
		} else if address.Is6() {
			family = "ipv6"
		}
		hosts += fmt.Sprintf("\ton %q {\n\t\tdisk %q;\n\t\taddress %s %s;\n\t}\n", s.Hostname, s.Device, family, netip.AddrPortFrom(address, uint16(p.Port)))
	}
	p.Text = fmt.Sprintf(resourceFormat, name, volume.Device.Minor, secret, hosts)
	return p, nil
}

// resume returns the plan in the file of the first side.
func resume(name string, has, other Side) (Plan, error) {
	r, _ := has.resource(name)
	matches := func(h drbd.Host, s Side) bool {
		return h.Name == s.Hostname && len(h.Volumes) == 1 && h.Volumes[0].Disk == s.Device
	}
	switch same := len(r.Peers) == 1 && matches(r.Self, has) && matches(r.Peers[0], other); {
	case other.Text != "" && other.Text != has.Text:
		return Plan{}, fmt.Errorf("%s differs between the nodes; copy the right one to the other node", r.File())
	case !same:
		return Plan{}, fmt.Errorf("the mirror %s exists with other devices or hosts; choose another name, or edit %s on both nodes", name, r.File())
	}
	if err := cmp.Or(checkRoom(has, other), checkRoom(other, has)); err != nil {
		return Plan{}, err
	}
	return Plan{Path: r.Self.Volumes[0].Path(), Port: r.Self.Address.Port, Text: has.Text}, nil
}

// checkRoom returns an error if a side without data is too small for that of the other.
func checkRoom(target, source Side) error {
	if target.Data > 0 || capacity(target.Size) >= source.Data {
		return nil
	}
	mebibytes := source.Data >> 20
	for capacity(mebibytes<<20) < source.Data {
		mebibytes++
	}
	remedy := "use a larger device"
	if target.IsLogicalVolume() {
		remedy = fmt.Sprintf("run lvextend -L %dM %s there", mebibytes, target.Device)
	}
	return fmt.Errorf("%s on %s is too small for the data of %s: it has %d MiB, and needs %d MiB; %s, and repeat the command",
		target.Device, target.Node, source.Node, target.Size>>20, mebibytes, remedy)
}

// capacity returns the bytes that DRBD's internal metadata leaves of a device: it takes 36 KiB, and 4 KiB for each 128 MiB.
func capacity(size int64) int64 {
	const block, perBlock = 4 << 10, 128 << 20
	return size/block*block - 9*block - (size+perBlock-1)/perBlock*block
}
