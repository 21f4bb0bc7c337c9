// Package wire defines the protocol between the command-line tools and cmand, and implements its client.
// The protocol is JSON over HTTP on a UNIX socket. The version is part of the path, so `curl
// --unix-socket` is enough for debugging. docs/api.md documents every request.
//
// Monitoring scripts start the commands many times a minute, so this package and its imports must
// initialize quickly. `make startup` measures that. Package server
// implements cmand's side of the protocol.
package wire

import (
	"context"
	"errors"

	"fangnetz/internal/model/cluster"
)

// Socket is the default path of cmand's socket.
const Socket = "/run/cluster/cmand.sock"

// Maximum body sizes, in bytes.
const (
	MaxConfig = 16 << 20 // a cluster.conf
	maxAnswer = 64 << 20 // any answer
)

// The request paths. docs/api.md documents each request.
const (
	StatusPath           = "/v1/status"
	EventsPath           = "/v1/events"
	MemberPath           = "/v1/membership"
	PastPath             = "/v1/history"
	CountersPath         = "/v1/counters"
	PermissionPath       = "/v1/right"
	SuitsPath            = "/v1/candidates"
	ActPath              = "/v1/services/act"
	AbortPath            = "/v1/migrations/abort"
	ConfigPath           = "/v1/config"
	HistoryPath          = "/v1/config/history"
	ExpectedPath         = "/v1/expected"
	VotesPath            = "/v1/votes"
	KillPath             = "/v1/kill"
	LeavePath            = "/v1/leave"
	FencePath            = "/v1/fence"
	FenceDeviceCheckPath = "/v1/fence/rehearse"
	AckPath              = "/v1/fence/ack"
	ExaminePath          = "/v1/examine"
	SyncPath             = "/v1/records/sync"
	RestorePath          = "/v1/records/restore"
	KeyPath              = "/v1/key"
)

// BrowserHeader is the HTTP header in which luci passes the address of the user's browser. The value
// comes from the caller, not the kernel, so it is only displayed and grants no permission.
const BrowserHeader = "Luci-Browser"

// Backend is the interface through which cmand serves requests. Its methods are called concurrently. ctx
// is canceled when the caller disconnects or the server stops.
//
// A *[Refusal] error reaches the caller unchanged. For any other error, only the message is sent.
type Backend interface {
	// Status returns this node's copy of the cluster status, within seconds.
	Status(ctx context.Context) (cluster.Status, error)
	// Watch calls emit with the current status, and again after every change, until ctx is done or emit
	// fails.
	Watch(ctx context.Context, emit func(Event) error) error
	// Membership returns the members and their votes. It returns within seconds, even though it resolves
	// host names.
	Membership(ctx context.Context) (cluster.VoteTable, error)
	// History returns the past operations on a service, oldest first. An empty name means all services.
	History(ctx context.Context, service string) ([]cluster.Entry, error)
	// Candidates returns each node's eligibility to run a service, with the reason for a lower score. An
	// empty name means all services. Without quorum, there are no candidates.
	Candidates(ctx context.Context, service string) (map[string][]cluster.Candidate, error)
	// Counters returns cmand's statistics, within seconds.
	Counters(ctx context.Context) (cluster.Counters, error)
	// Act returns when the action has been carried out or refused. A stop or a migration may take
	// minutes; a dry run returns at once. server.Caller identifies the user from ctx.
	Act(ctx context.Context, a Action) (Answer, error)
	// AbortMigration aborts the migration of a VM, without waiting for the migration to end. The client
	// that requested the migration receives the outcome.
	AbortMigration(ctx context.Context, service string) error
	// Update activates the given cluster.conf on all nodes. `file` is the name to show in error messages.
	// `base` is as in Client.UpdateFrom.
	Update(ctx context.Context, base, file string, text []byte) (UpdateAnswer, error)
	ConfigBackend
	// AckFence accepts the administrator's confirmation that node is down, and completes the pending
	// fencing of that node as a success.
	AckFence(ctx context.Context, node string) error
	VoteBackend
	FenceBackend
	ExamineBackend
	KeyBackend
	RecordBackend
	StorageBackend
}

// Action is a request that clusvcadm sends. The daemon answers an unknown verb with
// [cluster.InvalidOperation].
type Action struct {
	Verb     cluster.Verb   `json:"verb"`
	Service  string         `json:"service,omitempty"`   // full name, such as vm:web
	Target   cluster.NodeID `json:"target,omitempty"`    // 0 if no node was specified
	ByDomain bool           `json:"by_domain,omitempty"` // let the failover domain pick the node (clusvcadm -e -F)
	DryRun   bool           `json:"dry_run,omitempty"`   // only report what would happen
	Force    bool           `json:"force,omitempty"`     // for maintenance-on: proceed even if DLM lockspaces exist
	Brief    bool           `json:"-"`                   // see rgmanager.Request; only cmand sets it
}

// Answer is the response to an Action.
type Answer struct {
	Result cluster.Result `json:"result"`
	Owner  cluster.NodeID `json:"owner,omitempty"` // the service's owner after enable or relocate; 0 if it has none
	// Problem gives details about Result, if there are any.
	Problem string          `json:"problem,omitempty"`
	DryRun  *cluster.DryRun `json:"trial,omitempty"` // set only for a dry run
	// Declined is set if a guard has refused the request before it changed anything. clusvcadm then always prints Problem.
	Declined bool `json:"declined,omitempty"`
	// Destroyed is set if Problem names a guest that was switched off hard. clusvcadm then always prints Problem.
	Destroyed bool `json:"destroyed,omitempty"`
	// Warnings has a line for each definition that the action has dropped. clusvcadm always prints them.
	Warnings string `json:"warnings,omitempty"`
}

// Code classifies a [Refusal].
type Code string

const (
	Denied         Code = "denied"       // the caller lacks the required permission
	UnknownNode    Code = "unknown node" // no clusternode of that name
	UnknownVersion Code = "not kept"     // that version of the configuration is not stored
	NotWaiting     Code = "not waiting"  // the node is not waiting to be fenced
	NoQuorum       Code = "no quorum"    // the node is inquorate
	Invalid        Code = "invalid"      // the number or the node is not valid for this request
	Busy           Code = "busy"         // the request conflicts with a running operation or service
	Unsupported    Code = "unsupported"  // this cluster does not have the feature
	TooMany        Code = "crowded"      // too many connections or watchers, per user or in total
	BadRequest     Code = "bad request"  // the request is malformed, unknown or too large
	Internal       Code = "broken"       // the daemon failed, or is stopping
)

// Refusal is the answer to a request that could not be served.
type Refusal struct {
	Code    Code   `json:"code"`
	Message string `json:"words"` // human-readable
}

func (r *Refusal) Error() string { return r.Message }

// Is makes errors.Is(err, &Refusal{Code: c}) compare only the code.
func (r *Refusal) Is(target error) bool {
	t, ok := errors.AsType[*Refusal](target)
	return ok && t.Message == "" && t.Code == r.Code
}
