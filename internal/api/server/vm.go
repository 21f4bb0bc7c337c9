package server

import (
	"net/http"

	"fangnetz/internal/api/wire"
)

// serveDetails returns the interfaces and snapshots of a VM.
//
//	> GET /v1/details?service=vm:web
//	< 200 {"interfaces":[{"mac":"52:54:00:12:34:56","type":"bridge","source":"br0"}],"snapshots":[]}
func serveDetails(b wire.VMBackend, r *http.Request) (any, error) {
	return b.Details(r.Context(), r.URL.Query().Get("service"))
}

// serveAddresses returns the IP addresses of a running VM.
//
//	> GET /v1/addresses?service=vm:web
//	< 200 {"52:54:00:12:34:56":["192.0.2.10"]}
func serveAddresses(b wire.VMBackend, r *http.Request) (any, error) {
	return b.Addresses(r.Context(), r.URL.Query().Get("service"))
}

// serveRelease removes a VM from the cluster without stopping it.
//
//	> POST /v1/services/release
//	> {"service":"vm:web"}
//	< 200 {"node":"node2"}
func serveRelease(b wire.Releaser, r *http.Request) (any, error) {
	var req wire.ServiceRequest
	if err := decode(r.Body, &req); err != nil {
		return nil, err
	}
	return b.Release(r.Context(), req.Service)
}
