package wire

import (
	"context"

	"fangnetz/internal/model/cluster"
)

// The request paths for shared storage.
const (
	StoragePath  = "/v1/storage"
	DLMFencePath = "/v1/fence/dlm"
)

// StorageBackend is the part of [Backend] that concerns shared storage.
type StorageBackend interface {
	// ControlStorage starts or stops clvmd or gfs2 on this node, and returns when that is done.
	ControlStorage(ctx context.Context, r StorageRequest) error
	// FenceForDLM returns nil when DLM may release the locks of a failed node. It has no timeout.
	FenceForDLM(ctx context.Context, r DLMFenceRequest) error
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
