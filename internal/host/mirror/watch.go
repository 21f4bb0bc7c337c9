package mirror

import (
	"math"
	"time"

	"fangnetz/internal/host/drbd"
)

// hangTime is the kernel's default timeout of a disk command. DRBD itself waits for its disk without a limit.
const hangTime = 30 * time.Second

// diskWatch notices a local disk that completes no request. That only raises an alarm.
type diskWatch struct {
	seen  drbd.Activity
	since time.Time
}

func (w diskWatch) next(s drbd.State, now time.Time) (_ diskWatch, hung bool) {
	if waits := s.Activity.Pending && s.Activity == w.seen && !s.Suspended; !waits {
		w = diskWatch{s.Activity, now}
	}
	return w, now.Sub(w.since) >= hangTime
}

// estimateInterval is the time between two estimates. DRBD needs some seconds to reach its rate.
const estimateInterval = 30 * time.Second

// syncWatch estimates the rest of a resynchronization from its average rate.
type syncWatch struct {
	began, estimated time.Time
	missing          int64 // at the beginning, in KiB
	minutes          int   // see cluster.Replica.SyncMinutes
}

func (w syncWatch) next(s drbd.State, now time.Time) syncWatch {
	switch {
	case !s.Syncing || s.SyncPaused:
		return syncWatch{}
	case w.began.IsZero(), s.Missing > w.missing: // the handshake is still counting the blocks
		return syncWatch{began: now, estimated: now, missing: s.Missing}
	case now.Sub(w.estimated) >= estimateInterval:
		perMinute := float64(max(1, w.missing-s.Missing)) / now.Sub(w.began).Minutes()
		w.estimated, w.minutes = now, int(min(math.Ceil(float64(s.Missing)/perMinute), math.MaxInt32))
	}
	return w
}
