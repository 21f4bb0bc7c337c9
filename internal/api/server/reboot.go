package server

import (
	"net/http"

	"fangnetz/internal/api/wire"
)

// serveReboot queues nodes for a rolling reboot, or cancels it.
//
//	> POST /v1/reboot
//	> {"nodes":[2,3],"if_needed":true}
//	< 200 {"result":0,"problem":"order: node2, node3"}
func serveReboot(b wire.Rebooter, r *http.Request) (any, error) {
	var req wire.RebootRequest
	if err := decode(r.Body, &req); err != nil {
		return nil, err
	}
	named := len(req.Nodes) > 0
	if exactlyOne := named != req.All != req.Cancel && !(named && req.All); !exactlyOne {
		return nil, &wire.Refusal{Code: wire.BadRequest, Message: "set exactly one of nodes, all and cancel"}
	}
	return b.Reboot(r.Context(), req)
}

// serveHookLog returns the end of a node's upgrade log.
//
//	> GET /v1/reboot/log?node=node2
//	< 200 "2010-01-01T00:00:00Z running /etc/cluster/upgrade.d/apt\n..."
func serveHookLog(b wire.HookLogReader, r *http.Request) (any, error) {
	return b.HookLog(r.Context(), r.URL.Query().Get("node"))
}
