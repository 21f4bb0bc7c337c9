package server

import (
	"io"
	"net/http"

	"fangnetz/internal/api/wire"
)

// serveTry tests what a cluster.conf changes.
//
//	> POST /v1/config/try
//	> <?xml version="1.0"?><cluster name="alpha" config_version="8">...
//	< 200 {"problems":["fence device bmc2 of node2 belongs to node3"]}
func serveTry(a wire.Auditor, r *http.Request) (any, error) {
	text, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, unreadable(err)
	}
	return a.TryConfig(r.Context(), text)
}

// serveProve fences a node as a test.
//
//	> POST /v1/fence/prove
//	> {"node":"node2","method":1}
//	< 200 {}
func serveProve(a wire.Auditor, r *http.Request) (any, error) {
	var q wire.ProofRequest
	if err := decode(r.Body, &q); err != nil {
		return nil, err
	}
	if q.Node == "" {
		return nil, &wire.Refusal{Code: wire.BadRequest, Message: "name the node"}
	}
	return a.ProveFencing(r.Context(), q)
}
