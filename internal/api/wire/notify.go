package wire

import (
	"context"

	"fangnetz/internal/model/hardstop"
)

// The requests of cmannotifyd. luci reads the hard stops too.
const (
	HardStopsPath  = "/v1/hard-stops"
	DeliveriesPath = "/v1/deliveries"
)

// Notifier is a Backend that keeps the account of hard stops, and lets one member deliver each message.
type Notifier interface {
	// HardStops returns the recent hard stops that this member knows of.
	HardStops(ctx context.Context) ([]hardstop.Stop, error)
	// Deliver returns when all members have the step. Only the answer to a claim has a verdict.
	Deliver(ctx context.Context, d Delivery) (DeliveryAnswer, error)
}

// Delivery is one step in the delivery of a message that every member could send.
type Delivery struct {
	Step    DeliveryStep `json:"step"`
	Script  string       `json:"script"`
	Subject string       `json:"subject"` // identifies the message on all members
	// At is in milliseconds since the epoch. In a claim, it is when the condition began, or 0 to disregard earlier
	// messages. In StepSent, it is when the message became due.
	At int64 `json:"at,omitempty"`
	// Stops are those that a sent message has reported.
	Stops []hardstop.Stop `json:"stops,omitempty"`
}

// DeliveryStep is the kind of a Delivery.
type DeliveryStep string

// The steps. A claim ends with one of the others, with the departure of its member, or after two minutes.
const (
	StepClaim  DeliveryStep = "claim"
	StepSent   DeliveryStep = "sent"
	StepFailed DeliveryStep = "failed"
)

// DeliveryAnswer is the response to a Delivery.
type DeliveryAnswer struct {
	Verdict Verdict `json:"verdict,omitempty"`
}

// Verdict is the answer to a claim.
type Verdict string

// The verdicts.
const (
	VerdictSend Verdict = "send"
	VerdictWait Verdict = "wait" // another member is sending the message
	VerdictSent Verdict = "sent"
)

// HardStops asks for the recent hard stops. It times out after 10 seconds.
func (c *Client) HardStops(ctx context.Context) ([]hardstop.Stop, error) {
	return askWithin[[]hardstop.Stop](ctx, c, queryTime, "GET", HardStopsPath, nil)
}

// Deliver tells the members of a step. It times out after 10 seconds.
func (c *Client) Deliver(ctx context.Context, d Delivery) (DeliveryAnswer, error) {
	return askWithin[DeliveryAnswer](ctx, c, queryTime, "POST", DeliveriesPath, d)
}
