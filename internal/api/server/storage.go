package server

import (
	"net/http"

	"fangnetz/internal/api/wire"
)

// serveStorage starts or stops the service clvmd or gfs2 on this node.
//
//	> POST /v1/storage
//	> {"service":"clvmd","action":"start"}
//	< 200 {}
func serveStorage(b wire.Backend, r *http.Request, req wire.StorageRequest) (any, error) {
	return struct{}{}, b.ControlStorage(r.Context(), req)
}

// serveDLMFence blocks until DLM may release the locks of a failed node.
//
//	> POST /v1/fence/dlm
//	> {"node":2}
//	< 200 {}
func serveDLMFence(b wire.Backend, r *http.Request, req wire.DLMFenceRequest) (any, error) {
	return struct{}{}, b.FenceForDLM(r.Context(), req)
}

// serveFencePeer blocks until a managed DRBD resource may continue without its peer, or need not.
//
//	> POST /v1/fence/drbd
//	> {"resource":"web"}
//	< 200 {"status":4}
func serveFencePeer(b wire.Backend, r *http.Request, req wire.FencePeerRequest) (any, error) {
	return b.FencePeer(r.Context(), req)
}
