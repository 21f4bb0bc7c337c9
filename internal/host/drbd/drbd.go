// Package drbd reads the state and configuration of DRBD devices, and decides whether a VM may use them. It parses
// `drbdsetup events2`, whose format DRBD 8.4 and 9 share. DRBD 9 lists no devices in /proc/drbd, and 8.4
// has no JSON output.
package drbd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
)

const primary = "Primary"

// peerLacksWrites are the replication states in which a connected peer may lack writes of this node, whatever
// its last known disk state is.
var peerLacksWrites = []string{"Off", "Ahead", "StartingSyncS", "WFBitMapS", "SyncSource", "PausedSyncS"}

// Device is one volume of a resource on this node.
type Device struct {
	Path, Resource string
	Role, Disk     string
	Client         bool // the device is intentionally diskless
	Suspended      bool
	Peers          []Peer
	Size           int64 // in KiB
	Activity       Activity
	Mark           *Mark // nil unless cmand manages the resource
}

// Activity describes DRBD's requests to the local disk.
type Activity struct {
	Pending   bool
	Completed int64 // in KiB
}

// Peer is another node's replica, as this node sees it.
type Peer struct {
	Name                   string // the peer's host name; always "peer" in DRBD 8.4
	Connection, Role, Disk string
	Replication            string
	Client                 bool
	OutOfSync              int64 // in KiB
}

// Loaded reports whether the kernel has DRBD. It runs no program. root is empty except in tests.
func Loaded(root string) bool {
	_, err := os.Lstat(root + "/proc/drbd")
	return err == nil
}

// Read returns the configured devices of this node.
func Read(ctx context.Context) ([]Device, error) {
	text, err := drbdsetup(ctx, "events2", "--now", "--statistics", "all")
	if err != nil {
		return nil, err
	}
	devices, err := Parse(text)
	for i, d := range devices {
		devices[i].Mark = ReadMark(d.Resource)
	}
	return devices, err
}

// Parse reads the output of `drbdsetup events2 --now`.
func Parse(text string) (devices []Device, err error) {
	type object = map[string]string
	objects := map[string][]object{} // keyed by object type, such as "device"
	for line := range strings.Lines(text) {
		if words := strings.Fields(line); len(words) > 1 && words[0] == "exists" {
			o := object{}
			for _, word := range words[2:] {
				key, value, _ := strings.Cut(word, ":")
				o[key] = value
			}
			objects[words[1]] = append(objects[words[1]], o)
		}
	}
	if objects["-"] == nil {
		return nil, errors.New("the output of drbdsetup events2 is incomplete")
	}
	find := func(kind string, like object, keys ...string) object {
		for _, o := range objects[kind] {
			if !slices.ContainsFunc(keys, func(key string) bool { return o[key] != like[key] }) {
				return o
			}
		}
		return nil
	}
	for _, o := range objects["device"] {
		r := find("resource", o, "name")
		d := Device{Path: "/dev/drbd" + o["minor"], Resource: o["name"], Role: r["role"], Disk: o["disk"],
			Client: o["client"] == "yes", Suspended: r["suspended"] != "" && r["suspended"] != "no", Size: number(o["size"]),
			Activity: Activity{Pending: number(o["lower-pending"]) > 0, Completed: number(o["read"]) + number(o["written"])}}
		for _, c := range objects["connection"] {
			if c["name"] == d.Resource {
				c["volume"] = o["volume"]
				p := find("peer-device", c, "name", "conn-name", "volume")
				d.Peers = append(d.Peers, Peer{c["conn-name"], c["connection"], c["role"], p["peer-disk"], p["replication"], p["peer-client"] == "yes", number(p["out-of-sync"])})
			}
		}
		devices = append(devices, d)
	}
	return devices, nil
}

// number returns 0 for a missing statistic.
func number(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}

// Connected reports whether the peer is reachable.
func (p Peer) Connected() bool { return p.Connection == "Connected" }

func (p Peer) servesData() bool { return p.Connected() && p.Disk == UpToDate }

// IsPrimary reports whether this node may write to the device.
func (d Device) IsPrimary() bool { return d.Role == primary }

// HasData reports whether a read would succeed, from the local disk or from a peer.
func (d Device) HasData() bool {
	return d.Disk == UpToDate || slices.ContainsFunc(d.Peers, Peer.servesData)
}

// Current reports whether DRBD considers this replica up to date.
func (d Device) Current() bool { return d.Disk == UpToDate || d.Client && d.HasData() }

// Isolated reports whether a peer may have newer data without this node knowing. If the resource has a
// fencing policy, isolation ends when the peer is fenced, because DRBD then marks the peer's disk as
// outdated.
func (d Device) Isolated() bool {
	unknown := func(p Peer) bool {
		return !p.Connected() && !p.Client && !slices.Contains([]string{Outdated, Inconsistent, Diskless}, p.Disk)
	}
	// A resource that has lost its network configuration lists no peer.
	return !slices.ContainsFunc(d.Peers, Peer.servesData) && (len(d.Peers) == 0 || slices.ContainsFunc(d.Peers, unknown))
}

// PeersNamed returns the peer whose host name matches node. If none matches, it returns all peers,
// because any of them could be that node.
func (d Device) PeersNamed(node string) []Peer {
	if i := slices.IndexFunc(d.Peers, func(p Peer) bool { return SameHost(p.Name, node) }); i >= 0 {
		return d.Peers[i : i+1]
	}
	return d.Peers
}

// SameHost reports whether two host names are equal, ignoring case and their domains.
func SameHost(a, b string) bool {
	a, _, _ = strings.Cut(a, ".")
	b, _, _ = strings.Cut(b, ".")
	return strings.EqualFold(a, b)
}

// CheckMigration returns an error if a VM on the device cannot currently be live-migrated to node. If
// node is empty, every peer is checked.
func (d Device) CheckMigration(node string) error {
	refuse := func(reason, remedy string) error {
		return fmt.Errorf("DRBD device %s (resource %s) %s; %s", d.Path, d.Resource, reason, remedy)
	}
	peers := d.PeersNamed(node)
	if len(peers) == 0 {
		peers = []Peer{{}}
	}
	for _, p := range peers {
		switch {
		case !p.Connected():
			return refuse("is disconnected from its peer, whose copy may be old", "repair the replication link, or run drbdadm connect "+d.Resource+" on both nodes")
		case !p.Client && p.Disk != UpToDate:
			return refuse("has a peer whose disk is "+p.Disk, "wait until drbdadm status shows UpToDate")
		case !p.Client && slices.Contains(peerLacksWrites, p.Replication):
			return refuse("has not sent all writes to its peer (replication "+p.Replication+")", "wait until drbdadm status shows Established")
		case p.Role != primary && d.Mark == nil:
			return refuse("is "+p.Role+" on its peer", "set allow-two-primaries, and run drbdadm primary "+d.Resource+" on the target")
		}
	}
	return nil
}
