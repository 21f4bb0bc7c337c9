package server

import (
	"fmt"
	"net/http"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/hardstop"
)

// serveHardStops lists the guests that were switched off hard.
//
//	> GET /v1/hard-stops
//	< 200 [{"service":"vm:web","node":2,"node_name":"node2","kind":"died","at":1262304000000,...}]
func serveHardStops(n wire.Notifier, r *http.Request) (any, error) {
	stops, err := n.HardStops(r.Context())
	if stops == nil {
		stops = []hardstop.Stop{} // encode an empty list as [], not null
	}
	return stops, err
}

// serveDelivery claims a message for this member, or ends the claim.
//
//	> POST /v1/deliveries
//	> {"step":"claim","script":"mail","subject":"raised node_offline node2","at":1262304000000}
//	< 200 {"verdict":"send"}
func serveDelivery(n wire.Notifier, r *http.Request) (any, error) {
	var d wire.Delivery
	if err := decode(r.Body, &d); err != nil {
		return nil, err
	}
	if d.Step != wire.StepClaim && d.Step != wire.StepSent && d.Step != wire.StepFailed {
		return nil, &wire.Refusal{Code: wire.Invalid, Message: fmt.Sprintf("step is %q; it must be claim, sent or failed", d.Step)}
	}
	return n.Deliver(r.Context(), d)
}
