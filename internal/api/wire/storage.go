package wire

import (
	"context"

	"fangnetz/internal/model/cluster"
)

// The request paths for shared storage.
const (
	StoragePath   = "/v1/storage"
	DLMFencePath  = "/v1/fence/dlm"
	FencePeerPath = "/v1/fence/drbd"
)

// StorageBackend is the part of [Backend] that concerns shared storage.
type StorageBackend interface {
	// ControlStorage starts or stops clvmd or gfs2 on this node, and returns when that is done.
	ControlStorage(ctx context.Context, r StorageRequest) error
	// FenceForDLM returns nil when DLM may release the locks of a failed node. It has no timeout.
	FenceForDLM(ctx context.Context, r DLMFenceRequest) error
	// FencePeer decides whether a managed DRBD resource may continue without its peer. It has no timeout.
	FencePeer(ctx context.Context, r FencePeerRequest) (FencePeerAnswer, error)
}

// FencePeerRequest is the request that DRBD's fence-peer handler sends.
type FencePeerRequest struct {
	Resource string `json:"resource"`
}

// FencePeerAnswer has the handler's exit status, or 0 if cmand does not manage the resource.
type FencePeerAnswer struct {
	Status int `json:"status"`
}

// StorageRequest is the request that `service clvmd` and `service gfs2` send.
type StorageRequest struct {
	Service string `json:"service"` // clvmd or gfs2
	Action  string `json:"action"`  // start or stop
}

// DLMFenceRequest is the request that DLM's fence program sends.
type DLMFenceRequest struct {
	Node cluster.NodeID `json:"node"`
	// Peer is set instead of Node by DRBD's fence-peer handler, which waits until the peer node has been
	// fenced or has left.
	Peer cluster.NodeID `json:"peer,omitempty"`
}

// ControlStorage calls [StorageBackend.ControlStorage].
func (c *Client) ControlStorage(ctx context.Context, r StorageRequest) error {
	_, err := ask[struct{}](ctx, c, "POST", StoragePath, r)
	return err
}

// FenceForDLM calls [StorageBackend.FenceForDLM].
func (c *Client) FenceForDLM(ctx context.Context, r DLMFenceRequest) error {
	_, err := ask[struct{}](ctx, c, "POST", DLMFencePath, r)
	return err
}

// FencePeer calls [StorageBackend.FencePeer].
func (c *Client) FencePeer(ctx context.Context, r FencePeerRequest) (FencePeerAnswer, error) {
	return ask[FencePeerAnswer](ctx, c, "POST", FencePeerPath, r)
}
