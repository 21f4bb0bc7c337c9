package daemon

import (
	"context"
	"errors"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
)

const (
	// deliveryTime outlasts a notification script, which cmannotifyd kills after a minute.
	deliveryTime = 2 * time.Minute
	// stepTime is how long a member waits for its own multicast.
	stepTime = 5 * time.Second
)

// deliveryStep is a wire.Delivery as it is multicast.
type deliveryStep struct {
	ID string
	wire.Delivery
}

// deliveries lets one member send each message of cmannotifyd. All members see the claims in the same order, and the
// first one wins. A member that has missed a step can only send a duplicate. The loop owns the map.
type deliveries map[deliveryKey]deliveryState

type deliveryKey struct{ script, subject string }

type deliveryState struct {
	holder  cluster.NodeID
	expires time.Time
	sentDue int64 // when the latest sent message became due
}

// apply takes a member's step.
func (all deliveries) apply(from cluster.NodeID, d wire.Delivery, members cluster.NodeIDs, now time.Time) (v wire.Verdict) {
	key := deliveryKey{d.Script, d.Subject}
	state := all[key]
	heldByOther := state.holder != from && members.Has(state.holder) && now.Before(state.expires)
	switch {
	case d.Step != wire.StepClaim:
		if d.Step == wire.StepSent {
			state.sentDue = max(state.sentDue, d.At)
		}
		if state.holder == from {
			state.holder = 0
		}
	case d.At != 0 && state.sentDue >= d.At:
		v = wire.VerdictSent
	case heldByOther:
		v = wire.VerdictWait
	default:
		v, state.holder, state.expires = wire.VerdictSend, from, now.Add(deliveryTime)
	}
	all[key] = state
	return v
}

// Deliver multicasts a step, and waits until this member has received it.
func (d *Daemon) Deliver(ctx context.Context, step wire.Delivery) (wire.DeliveryAnswer, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, stepTime, errors.New("corosync delivers no messages"))
	defer cancel()
	if step.Step == wire.StepSent {
		d.hardStops.markTold(ctx, step.Script, step.Stops)
	}
	step.Stops = nil
	a := d.askMember(ctx, d.self, stepTime, func(q *question) unreplicated { return unreplicated{Delivery: &deliveryStep{q.ID, step}} })
	if a.Problem != "" {
		return wire.DeliveryAnswer{}, errors.New(a.Problem)
	}
	return wire.DeliveryAnswer{Verdict: a.verdict}, nil
}

// receiveDelivery runs on the loop.
func (d *Daemon) receiveDelivery(from cluster.NodeID, step deliveryStep) {
	verdict := d.deliveries.apply(from, step.Delivery, d.core.View().Members, time.Now())
	if q, ok := d.asked[step.ID]; ok && from == d.self {
		q.answer <- answer{verdict: verdict}
		delete(d.asked, step.ID)
	}
}
