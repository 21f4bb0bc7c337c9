package wire

import "context"

// RecordBackend is the part of [Backend] that manages VM records: the replicated definition, UEFI variables
// and TPM state of each VM. The content of a record is never sent over the socket.
type RecordBackend interface {
	// SyncRecord returns when all members have stored the current state of a VM, or after a minute.
	SyncRecord(ctx context.Context, service string) (Answer, error)
	// RestoreRecord makes an archived copy in this node's store the newest record of a stopped VM.
	RestoreRecord(ctx context.Context, r RestoreRecord) (Answer, error)
}

// RestoreRecord is the request that `cmand record restore` sends.
type RestoreRecord struct {
	Service     string `json:"service"`
	Copy        string `json:"copy"`                   // an ID printed by `cmand record list`
	ForgetDisks bool   `json:"forget_disks,omitempty"` // use the restored definition's disks, even if the VM last used others
	MovedDisks  bool   `json:"moved_disks,omitempty"`  // accept local files in the place of shared disks
	KeepDisks   bool   `json:"keep_disks,omitempty"`   // keep the present definition's disks, and their snapshots
}

// SyncRecord calls [RecordBackend.SyncRecord].
func (c *Client) SyncRecord(ctx context.Context, service string) (Answer, error) {
	return ask[Answer](ctx, c, "POST", SyncPath, ServiceRequest{Service: service})
}

// RestoreRecord calls [RecordBackend.RestoreRecord].
func (c *Client) RestoreRecord(ctx context.Context, r RestoreRecord) (Answer, error) {
	return ask[Answer](ctx, c, "POST", RestorePath, r)
}
