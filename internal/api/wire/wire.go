// Package wire is the protocol between the commands and cmand, and the commands' end of
// it: HTTP and JSON over a UNIX socket. The version is in the path, and so
// `curl --unix-socket` is a debugger. docs/api.md shows every request.
//
// A command starts many times a minute in a monitoring script. So nothing here, nor what
// it imports, takes time to start: net/http alone takes as long as all the rest. cmand's end
// is package server.
package wire

import (
	"context"
	"errors"

	"fangnetz/internal/model/cluster"
)

// Socket is where cmand listens.
const Socket = "/run/cluster/cmand.sock"

// Largest bodies, in bytes.
const (
	MaxConfig = 16 << 20 // a cluster.conf
	maxAnswer = 64 << 20 // any answer
)

// The requests, by path; docs/api.md shows each of them.
const (
	StatusPath   = "/v1/status"
	EventsPath   = "/v1/events"
	MemberPath   = "/v1/membership"
	PastPath     = "/v1/history"
	CountersPath = "/v1/counters"
	RightPath    = "/v1/right"
	SuitsPath    = "/v1/candidates"
	ActPath      = "/v1/services/act"
	AbortPath    = "/v1/migrations/abort"
	ConfigPath   = "/v1/config"
	HistoryPath  = "/v1/config/history"
	ExpectedPath = "/v1/expected"
	VotesPath    = "/v1/votes"
	KillPath     = "/v1/kill"
	LeavePath    = "/v1/leave"
	FencePath    = "/v1/fence"
	RehearsePath = "/v1/fence/rehearse"
	AckPath      = "/v1/fence/ack"
	ExaminePath  = "/v1/examine"
	SyncPath     = "/v1/records/sync"
	RestorePath  = "/v1/records/restore"
	KeyPath      = "/v1/key"
)

// BrowserHeader has the address of the browser that luci asks for. The caller says so,
// not the kernel: it is shown, and gives no right.
const BrowserHeader = "Luci-Browser"

// Backend is what cmand does behind the socket. Its methods are called
// concurrently. ctx ends when the caller goes away or the server stops.
//
// An error that is a *[Refusal] reaches the caller unchanged; of any other
// only the text does.
type Backend interface {
	// Status answers within seconds, from this node's own copy.
	Status(ctx context.Context) (cluster.Status, error)
	// Watch calls emit with the status at once, and again whenever it has
	// changed, until ctx ends or emit fails.
	Watch(ctx context.Context, emit func(Event) error) error
	// Membership answers within seconds, although names are looked up for it.
	Membership(ctx context.Context) (cluster.VoteTable, error)
	// History returns what was done, the oldest first, with one service or
	// with all when it is empty.
	History(ctx context.Context, service string) ([]cluster.Entry, error)
	// Candidates says for one service, or for all when it is empty, how well each node
	// suits it, and why not better; without quorum there are none.
	Candidates(ctx context.Context, service string) (map[string][]cluster.Candidate, error)
	// Counters answers within seconds.
	Counters(ctx context.Context) (cluster.Counters, error)
	// Act returns when the request has been carried out or refused; a stop
	// or a migration may take minutes. A dry run ends at once. The server knows who
	// asks.
	Act(ctx context.Context, a Action) (Answer, error)
	// AbortMigration has the migration of a machine given up. It does not wait for the end
	// of that, which the one who asked for the migration hears.
	AbortMigration(ctx context.Context, service string) error
	// Update makes text the configuration of all nodes. file is its name for
	// the caller, to be quoted in faults.
	Update(ctx context.Context, file string, text []byte) (UpdateAnswer, error)
	ConfigBackend
	// AckFence takes the administrator's word that node is down, as success
	// of the fencing that waits for it.
	AckFence(ctx context.Context, node string) error
	VoteBackend
	FenceBackend
	ExamineBackend
	KeyBackend
	RecordBackend
	StorageBackend
}

// Action is a request of clusvcadm. A verb that the daemon does not know is
// answered with [cluster.InvalidOperation].
type Action struct {
	Verb     cluster.Verb   `json:"verb"`
	Service  string         `json:"service,omitempty"`   // full name: vm:web
	Target   cluster.NodeID `json:"target,omitempty"`    // 0: none given
	ByDomain bool           `json:"by_domain,omitempty"` // clusvcadm -e -F
	DryRun   bool           `json:"dry_run,omitempty"`   // say what would happen, do nothing
	Force    bool           `json:"force,omitempty"`     // maintenance-on: also while DLM lockspaces exist
}

// Answer is the end of an Action.
type Answer struct {
	Result cluster.Result `json:"result"`
	Owner  cluster.NodeID `json:"owner,omitempty"` // after enable or relocate; 0: none
	// Problem says more than Result does, if there is more to say.
	Problem string          `json:"problem,omitempty"`
	DryRun  *cluster.DryRun `json:"trial,omitempty"` // of a dry run
}

// Code says what kind of refusal it is.
type Code string

const (
	Denied         Code = "denied"       // the caller has not the right that it takes
	UnknownNode    Code = "unknown node" // no clusternode of that name
	UnknownVersion Code = "not kept"     // no configuration of that version is kept
	NotWaiting     Code = "not waiting"  // the node is not waiting to be fenced
	NoQuorum       Code = "no quorum"    //
	Invalid        Code = "invalid"      // it cannot be done with that number, or to that node
	Busy           Code = "busy"         // something under way or running stands against it
	Unsupported    Code = "unsupported"  // this cluster has nothing that could do it
	TooMany        Code = "crowded"      // too many connections or watchers of that user, or at all
	BadRequest     Code = "bad request"  // unreadable, unknown or too large
	Internal       Code = "broken"       // the daemon failed, or is stopping
)

// Refusal is the answer to a request that could not be served.
type Refusal struct {
	Code    Code   `json:"code"`
	Message string `json:"words"` // for people
}

func (r *Refusal) Error() string { return r.Message }

// Is makes errors.Is(err, &Refusal{Code: c}) ask for the code alone.
func (r *Refusal) Is(target error) bool {
	t, ok := errors.AsType[*Refusal](target)
	return ok && t.Message == "" && t.Code == r.Code
}
