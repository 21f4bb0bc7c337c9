package server

import (
	"net/http"

	"fangnetz/internal/api/wire"
)

// serveUsage returns the CPU and memory use of each member and of its VMs.
//
//	> GET /v1/usage
//	< 200 [{"node":1,"cpus":2.4,"memory_mib":9120,"guests":{"web":{"cpus":1.5,"memory_mib":4210}}}]
func serveUsage(b wire.GuestBackend, r *http.Request) (any, error) { return b.Usage(r.Context()) }

// serveScreenshot returns an image of a VM's display, in base64.
//
//	> GET /v1/screenshot?service=vm:web
//	< 200 "iVBORw0KGgo..."
func serveScreenshot(b wire.GuestBackend, r *http.Request) (any, error) {
	return b.Screenshot(r.Context(), r.URL.Query().Get("service"))
}

// servePreview predicts the results of a sequence of service actions, without performing them.
//
//	> POST /v1/services/preview
//	> [{"verb":"disable","service":"vm:web"}]
//	< 200 [{"result":0,"trial":{"steps":["stop vm:web on node1"]}}]
func servePreview(b wire.GuestBackend, r *http.Request) (any, error) {
	var actions []wire.Action
	if err := decode(r.Body, &actions); err != nil {
		return nil, err
	}
	return b.Preview(r.Context(), actions)
}
