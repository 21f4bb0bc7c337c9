package server

import (
	"net/http"

	"fangnetz/internal/api/wire"
)

// serveGenkey generates a new corosync authentication key.
//
//	> POST /v1/key
//	> {}
//	< 200 {"file":"/etc/cluster/authkey","nodes":["node1","node2"]}
func serveGenkey(b wire.Backend, r *http.Request, g wire.Genkey) (any, error) {
	return b.Genkey(r.Context(), g)
}
