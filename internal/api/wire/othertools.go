package wire

import (
	"context"

	"fangnetz/internal/model/cluster"
)

// The request paths of a [ToolBackend].
const (
	HoldPath        = "/v1/services/hold"
	MoveDiskPath    = "/v1/disks/move"
	BackupPath      = "/v1/services/backup"
	ManualStartPath = "/v1/guard/start"
)

// ToolBackend is a [Backend] that coordinates the cluster with other programs that work on its VMs.
type ToolBackend interface {
	// Hold waits until the cluster does not work on a VM, and keeps it on this node until the process pid exits.
	Hold(ctx context.Context, r Hold, pid int) (Answer, error)
	// MoveDisk begins a disk move. The service's status shows its progress and its result.
	MoveDisk(ctx context.Context, r MoveDisk) (DiskMoveAnswer, error)
	// ReportBackup records that this node begins or has ended the daily backup of a VM.
	ReportBackup(ctx context.Context, r cluster.BackupReport) (Answer, error)
	// ManualStart decides about a start that libvirt has announced to the start guard.
	ManualStart(ctx context.Context, r ManualStart) (Answer, error)
}

// DefaultHold and MaxHold are the default and the longest time limit of a hold, in seconds.
const (
	DefaultHold = 6 * 3600
	MaxHold     = 7 * 24 * 3600
)

// Hold is the request of clusvcadm --hold.
type Hold struct {
	Service string `json:"service"`
	Seconds int    `json:"seconds,omitempty"` // the time limit; 0 means DefaultHold
}

// MaxBandwidth is the highest value of MoveDisk.Bandwidth.
const MaxBandwidth = 1 << 20

// MoveDisk is the request of clusvcadm --move-disk.
type MoveDisk struct {
	Service   string `json:"service"`
	Disk      string `json:"disk,omitempty"` // may be empty if the VM has one writable disk
	To        string `json:"to"`
	Bandwidth uint64 `json:"bandwidth,omitempty"` // MiB/s
	DryRun    bool   `json:"dry_run,omitempty"`
}

// DiskMoveAnswer is the response to MoveDisk.
type DiskMoveAnswer struct {
	Result  cluster.Result   `json:"result"`
	Problem string           `json:"problem,omitempty"`
	Move    cluster.DiskMove `json:"move,omitzero"`
}

// ManualStart is the request of the start guard.
type ManualStart struct {
	Service   string   `json:"service"`
	Objection string   `json:"objection,omitempty"` // why the domain must not start anywhere
	Rivals    []string `json:"rivals,omitempty"`    // other services that have one of its disks
	Incoming  bool     `json:"incoming,omitempty"`  // libvirt has announced a migration of the domain
	Arrives   bool     `json:"arrives,omitempty"`   // the question is about that migration, and not about a start
	Released  bool     `json:"released,omitempty"`  // the VM has left cluster.conf
	Borrows   bool     `json:"borrows,omitempty"`   // the objection does not apply while all rivals are disabled
}

// Hold takes a hold that lasts as long as the calling process.
func (c *Client) Hold(ctx context.Context, r Hold) (Answer, error) {
	return ask[Answer](ctx, c, "POST", HoldPath, r)
}

// ReportBackup calls [ToolBackend.ReportBackup].
func (c *Client) ReportBackup(ctx context.Context, r cluster.BackupReport) (Answer, error) {
	return ask[Answer](ctx, c, "POST", BackupPath, r)
}

// MoveDisk calls [ToolBackend.MoveDisk].
func (c *Client) MoveDisk(ctx context.Context, r MoveDisk) (DiskMoveAnswer, error) {
	return ask[DiskMoveAnswer](ctx, c, "POST", MoveDiskPath, r)
}

// ManualStart calls [ToolBackend.ManualStart].
func (c *Client) ManualStart(ctx context.Context, r ManualStart) (Answer, error) {
	return ask[Answer](ctx, c, "POST", ManualStartPath, r)
}
