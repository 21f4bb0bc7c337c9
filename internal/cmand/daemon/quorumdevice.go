package daemon

import (
	"context"
	"fmt"
	"reflect"
	"strings"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/wait"
)

const (
	deviceInterval = 500 * time.Millisecond // interval between status queries of the quorum device
	deviceTimeout  = 2 * time.Second
)

// monitorDevice keeps the quorum device's status current and records its changes in the history.
func (d *Daemon) monitorDevice(ctx context.Context) {
	var last *cluster.QuorumDevice
	for {
		if last != nil {
			d.query(ctx, func() {
				m := d.core.Manager()
				d.o.SetOutdated(m != nil && m.Outdated())
				if m != nil && m.Quorate {
					d.o.SetRank(m.SplitRank(d.self), m.SoleIn(), m.PeerDown())
				}
				d.o.SetCutOff(d.core.CutOff())
				d.o.EpochStore.SetQuorateIn(d.core.QuorateIn())
				d.o.EpochStore.RaiseSerial(d.core.StoredSerial())
			})
		}
		limited, cancel := context.WithTimeout(ctx, deviceTimeout)
		device := d.o.Device(limited)
		cancel()
		if ctx.Err() == nil && !reflect.DeepEqual(device, last) {
			last = device
			d.query(ctx, func() { d.setDevice(device) })
		}
		if wait.Sleep(ctx, wait.Aligned(deviceInterval)) != nil {
			return
		}
	}
}

func (d *Daemon) setDevice(device *cluster.QuorumDevice) {
	if e := deviceEntry(d.conf(), d.device, device); e != nil {
		at := now()
		e.Began, e.Ended, e.From = at, at, d.self
		d.log.Info(e.Reason)
		d.history.add(*e)
	}
	d.device = device
	d.core.SetDevice(time.Now(), device)
	d.changed()
}

// deviceEntry describes a change of the device's status, or returns nil if it is routine.
func deviceEntry(c *conf.Config, before, after *cluster.QuorumDevice) *cluster.Entry {
	if before == nil || after == nil {
		return nil
	}
	entry := func(good bool, format string, args ...any) *cluster.Entry {
		e := &cluster.Entry{What: cluster.EntryVote, Reason: "the " + after.Title() + " " + fmt.Sprintf(format, args...)}
		if !good {
			e.Result = cluster.Failure
		}
		return e
	}
	switch split := after.Decision; {
	case split != nil && before.Running && !reflect.DeepEqual(split, before.Decision):
		var names []string
		for _, id := range split.Members {
			names = append(names, c.NodeName(id))
		}
		verb := "does not vote"
		if split.Won {
			verb = "votes"
		}
		return entry(split.Won, "%s for %s: %s", verb, strings.Join(names, ", "), split.Reason)
	case after.Voting == before.Voting:
		return nil
	case after.Voting:
		return entry(true, "is online")
	}
	return entry(false, "is offline: %s", after.Problem)
}
