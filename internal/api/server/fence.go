package server

import (
	"net/http"

	"fangnetz/internal/api/wire"
)

// serveFence runs the fence agents for one node.
//
//	> POST /v1/fence
//	> {"node":"node2","action":"fence"}
//	< 200 {"node":"node2","result":"success","told":true,"runs":[{"node":"node2","from":"node1","method":0,"device":0,...}]}
func serveFence(b wire.Backend, r *http.Request, q wire.FenceRequest) (any, error) {
	switch q.Action {
	case wire.FenceOff, wire.FenceOn, wire.FenceStatus:
	default:
		return nil, &wire.Refusal{Code: wire.BadRequest, Message: "unknown action " + string(q.Action)}
	}
	if q.Method < 0 {
		return nil, &wire.Refusal{Code: wire.BadRequest, Message: "fence methods are numbered from 1"}
	}
	if q.Requester != "" && q.Requester != wire.FencePeerHandler {
		return nil, &wire.Refusal{Code: wire.BadRequest, Message: "unknown requester " + string(q.Requester)}
	}
	return b.Fence(r.Context(), q)
}

// serveFenceDeviceCheck queries the status of all fence devices.
//
//	> POST /v1/fence/rehearse
//	> {"all":true}
//	< 200 {"runs":[{"node":"node2","from":"node1","method":0,"device":0,"name":"bmc2","result":"status on",...}]}
func serveFenceDeviceCheck(b wire.Backend, r *http.Request, q wire.FenceDeviceCheck) (any, error) {
	return b.CheckFenceDevices(r.Context(), q)
}
