package corosync

import (
	"context"
	"time"

	"fangnetz/internal/model/cluster"
)

// Device is the quorum.device section of corosync.conf. The zero value means no device.
type Device struct {
	Votes       int
	Timeout     time.Duration
	SyncTimeout time.Duration
	Stall       time.Duration // a longer sync_timeout, from which no other timeout is derived
	Net         NetDevice     // zero for a quorum disk
}

// NetDevice holds the settings that corosync-qdevice reads.
type NetDevice struct {
	Host       string
	Port       int
	Algorithm  string
	TieBreaker string
	TLS        bool
}

func (s RingConfig) hasDevice() bool { return s.Device != Device{} }

// deviceVotes returns the votes to configure for the quorum device. It returns 0 while "cman_tool expected"
// has set the expected votes to no more than the device's votes. The device would defeat that override:
// votequorum expects at least the votes of the members plus the device, even if the device is dead.
func (s RingConfig) deviceVotes() int {
	if s.ExpectedOverride > 0 && s.ExpectedOverride <= s.Device.Votes {
		return 0
	}
	return s.Device.Votes
}

func (b *sections) device(d Device, votes int) {
	b.line("\ttwo_node: 0") // write the 0 explicitly: a reload keeps the old value of an omitted key
	b.line("\tdevice {")
	b.line("\t\tvotes: %d", votes)
	b.millis("\ttimeout", d.Timeout)
	b.millis("\tsync_timeout", max(d.SyncTimeout, d.Stall))
	if d.Net.Host == "" {
		b.line("\t\tmodel: disk")
	} else {
		b.netDevice(d.Net)
	}
	b.line("\t}")
}

func (b *sections) netDevice(n NetDevice) {
	tls := "off"
	if n.TLS {
		tls = "required" // the value "on" would allow a fallback to plain text
	}
	b.line("\t\tmodel: net")
	b.line("\t\tnet {")
	b.line("\t\t\thost: %s", n.Host)
	b.line("\t\t\tport: %d", n.Port)
	b.line("\t\t\talgorithm: %s", n.Algorithm)
	b.line("\t\t\ttie_breaker: %s", n.TieBreaker)
	b.line("\t\t\ttls: %s", tls)
	b.line("\t\t}")
}

// restoreExpected reapplies the override from "cman_tool expected" after a reload. With a quorum device,
// corosync.conf cannot hold the override: votequorum disables the device if expected_votes is that low.
func (c *Corosync) restoreExpected(ctx context.Context, s RingConfig) error {
	if !s.hasDevice() || s.ExpectedOverride == 0 {
		return nil
	}
	v, err := answer(ctx, c, func() (cluster.Tally, error) { return votes(s.Local, nil) })
	if err != nil {
		return err
	}
	return c.SetExpected(ctx, max(s.ExpectedOverride, v.Total))
}
