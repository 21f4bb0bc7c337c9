package server

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
)

// route describes one request of the protocol.
type route struct {
	method, path string
	permission   wire.Permission // required permission level
	limit        int64           // maximum body size in bytes
	serve        func(b wire.Backend, r *http.Request) (any, error)
}

// maxRequest is the maximum size of a JSON request body, in bytes.
const maxRequest = 64 << 10

// routes returns all requests of the protocol.
func routes() []route {
	return []route{
		{"GET", wire.StatusPath, wire.Inspect, 0, serveStatus},
		{"GET", wire.PermissionPath, wire.Inspect, 0, servePermission},
		{"GET", wire.EventsPath, wire.Inspect, 0, serveEvents},
		{"GET", wire.MemberPath, wire.Inspect, 0, serveMembership},
		{"GET", wire.PastPath, wire.Inspect, 0, serveHistory},
		{"GET", wire.HardStopsPath, wire.Inspect, 0, inspecting(serveHardStops)},
		{"POST", wire.DeliveriesPath, wire.Configure, wire.MaxConfig, inspecting(serveDelivery)},
		{"GET", wire.SuitsPath, wire.Inspect, 0, serveCandidates},
		{"GET", wire.ProtectionPath, wire.Inspect, 0, inspecting(serveProtection)},
		{"GET", wire.DisksPath, wire.Inspect, 0, inspecting(serveDisks)},
		{"GET", wire.DetailsPath, wire.Inspect, 0, inspecting(serveDetails)},
		{"GET", wire.AddressesPath, wire.Operate, 0, inspecting(serveAddresses)},
		{"POST", wire.ReleasePath, wire.Configure, maxRequest, inspecting(serveRelease)},
		{"POST", wire.ManagerPath, wire.Configure, maxRequest, inspecting(serveManager)},
		{"POST", wire.HoldPath, wire.Operate, maxRequest, inspecting(serveHold)},
		{"POST", wire.BackupPath, wire.Configure, maxRequest, inspecting(serveBackup)},
		{"POST", wire.MoveDiskPath, wire.Configure, maxRequest, inspecting(serveMoveDisk)},
		{"POST", wire.ManualStartPath, wire.Configure, maxRequest, inspecting(serveManualStart)},
		{"GET", wire.WhatIfPath, wire.Operate, 0, inspecting(serveWhatIf)},
		{"GET", wire.OutlinePath, wire.Inspect, 0, inspecting(serveOutline)},
		{"GET", wire.UsagePath, wire.Inspect, 0, inspecting(serveUsage)},
		{"GET", wire.ScreenshotPath, wire.Operate, 0, inspecting(serveScreenshot)},
		{"GET", wire.ConsolePath, wire.Operate, 0, inspecting(serveConsole)}, // the backend may require more
		{"GET", wire.ViewersPath, wire.Operate, 0, inspecting(serveViewers)},
		{"POST", wire.PreviewPath, wire.Operate, maxRequest, inspecting(servePreview)},
		{"POST", wire.AbortPath, wire.Operate, maxRequest, withJSON(serveAbort)},
		{"GET", wire.CountersPath, wire.Inspect, 0, serveCounters},
		{"POST", wire.ActPath, wire.Operate, maxRequest, withJSON(serveAct)},
		{"GET", wire.HookLogPath, wire.Configure, 0, inspecting(serveHookLog)},
		{"POST", wire.RebootPath, wire.Configure, maxRequest, inspecting(serveReboot)},
		{"GET", wire.ConfigPath, wire.Configure, 0, serveConfig},
		{"PUT", wire.ConfigPath, wire.Configure, wire.MaxConfig, serveUpdate},
		{"POST", wire.ConfigPath, wire.Configure, wire.MaxConfig, serveObjections},
		{"POST", wire.CheckPath, wire.Configure, wire.MaxConfig, serveCheck},
		{"POST", wire.ForecastPath, wire.Configure, wire.MaxConfig, inspecting(serveForecast)},
		{"POST", wire.TryPath, wire.Configure, wire.MaxConfig, inspecting(serveTry)},
		{"GET", wire.HistoryPath, wire.Inspect, 0, serveConfigHistory},
		{"POST", wire.ExpectedPath, wire.Configure, maxRequest, withJSON(serveExpected)},
		{"POST", wire.VotesPath, wire.Configure, maxRequest, withJSON(serveVotes)},
		{"POST", wire.KillPath, wire.Configure, maxRequest, withJSON(serveKill)},
		{"POST", wire.LeavePath, wire.Configure, maxRequest, withJSON(serveLeave)},
		{"POST", wire.FencePath, wire.Configure, maxRequest, withJSON(serveFence)},
		{"POST", wire.FenceDeviceCheckPath, wire.Operate, maxRequest, withJSON(serveFenceDeviceCheck)},
		{"POST", wire.ProvePath, wire.Configure, maxRequest, inspecting(serveProve)},
		{"POST", wire.AckPath, wire.Configure, maxRequest, withJSON(serveAck)},
		{"POST", wire.ExaminePath, wire.Configure, 0, serveExamine},
		{"POST", wire.SyncPath, wire.Operate, maxRequest, withJSON(serveSync)},
		{"POST", wire.RestorePath, wire.Configure, maxRequest, withJSON(serveRestore)},
		{"POST", wire.StoragePath, wire.Configure, maxRequest, withJSON(serveStorage)},
		{"POST", wire.DLMFencePath, wire.Configure, maxRequest, withJSON(serveDLMFence)},
		{"POST", wire.FencePeerPath, wire.Configure, maxRequest, withJSON(serveFencePeer)},
		{"POST", wire.KeyPath, wire.Configure, maxRequest, withJSON(serveGenkey)},
	}
}

// serveStatus returns the cluster.Status.
//
//	> GET /v1/status
//	< 200 {"cluster":{"name":"alpha",...},"local":1,"quorate":true,"members":[...],...}
func serveStatus(b wire.Backend, r *http.Request) (any, error) { return b.Status(r.Context()) }

// serveMembership returns the corosync membership and its votes (cluster.VoteTable).
//
//	> GET /v1/membership
//	< 200 {"cluster":{"name":"alpha",...},"local":1,"quorate":true,"expected_votes":3,"nodes":[...],...}
func serveMembership(b wire.Backend, r *http.Request) (any, error) { return b.Membership(r.Context()) }

// serveHistory returns the past operations that clustat --history shows, as a list of cluster.Entry.
//
//	> GET /v1/history?service=vm:web
//	< 200 [{"began":1262304000000,"ended":1262304004000,"service":"vm:web","what":"migrate",...}]
func serveHistory(b wire.Backend, r *http.Request) (any, error) {
	entries, err := b.History(r.Context(), r.URL.Query().Get("service"))
	if entries == nil {
		entries = []cluster.Entry{} // encode an empty list as [], not null
	}
	return entries, err
}

// serveCandidates returns each node's eligibility (a cluster.Candidate) to run each service.
//
//	> GET /v1/candidates?service=vm:web
//	< 200 {"vm:web":[{"node":1,"score":"best"},{"node":2,"score":"illegal","reason":"not in restricted domain front"}]}
func serveCandidates(b wire.Backend, r *http.Request) (any, error) {
	return b.Candidates(r.Context(), r.URL.Query().Get("service"))
}

// serveCounters returns this cmand's operation counts and latencies (cluster.Counters).
//
//	> GET /v1/counters
//	< 200 {"since":1262304000,"done":[{"what":"migrate","service":"vm:web","result":0,"number":3,"seconds":9.4}],...}
func serveCounters(b wire.Backend, r *http.Request) (any, error) { return b.Counters(r.Context()) }

// serveAct carries out one request of clusvcadm and answers when it is done.
//
//	> POST /v1/services/act
//	> {"verb":"relocate","service":"vm:web","target":2}
//	< 200 {"result":0,"owner":2}
func serveAct(b wire.Backend, r *http.Request, a wire.Action) (any, error) {
	return b.Act(r.Context(), a)
}

// serveManager stops or starts this node's rgmanager.
//
//	> POST /v1/rgmanager
//	> {"stop":true}
//	< 200 {"result":0}
func serveManager(b wire.ManagerSwitch, r *http.Request) (any, error) {
	var req wire.ManagerRequest
	if err := decode(r.Body, &req); err != nil {
		return nil, err
	}
	return b.SwitchManager(r.Context(), req)
}

// serveAbort aborts a migration.
//
//	> POST /v1/migrations/abort
//	> {"service":"vm:web"}
//	< 200 {}
func serveAbort(b wire.Backend, r *http.Request, a wire.ServiceRequest) (any, error) {
	return struct{}{}, b.AbortMigration(r.Context(), a.Service)
}

// serveUpdate activates a new cluster.conf.
//
//	> PUT /v1/config?base=7&file=/root/cluster.conf
//	> <?xml version="1.0"?><cluster name="alpha" config_version="8">...
//	< 200 {"from":7,"to":8}
func serveUpdate(b wire.Backend, r *http.Request) (any, error) {
	text, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, unreadable(err)
	}
	base := r.URL.Query().Get("base")
	if matched, _ := regexp.MatchString(`^(|[1-9][0-9]{0,9}|[0-9a-f]{64})$`, base); !matched {
		return nil, &wire.Refusal{Code: wire.BadRequest, Message: fmt.Sprintf("base %q is neither a version nor a SHA-256", base)}
	}
	return b.Update(r.Context(), base, r.URL.Query().Get("file"), text)
}

// serveAck confirms that a node that is waiting to be fenced is down.
//
//	> POST /v1/fence/ack
//	> {"node":"node2.example.com"}
//	< 200 {}
func serveAck(b wire.Backend, r *http.Request, a wire.NodeRequest) (any, error) {
	return struct{}{}, b.AckFence(r.Context(), a.Node)
}

// withJSON adapts a handler whose request has a JSON body.
func withJSON[T any](serve func(wire.Backend, *http.Request, T) (any, error)) func(wire.Backend, *http.Request) (any, error) {
	return func(b wire.Backend, r *http.Request) (any, error) {
		var body T
		if err := decode(r.Body, &body); err != nil {
			return nil, err
		}
		return serve(b, r, body)
	}
}

// decode reads exactly one JSON value. A field that v does not have is an error, so that a mismatch
// between two releases does not go unnoticed.
func decode(body io.Reader, v any) error {
	d := json.NewDecoder(body)
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		return unreadable(err)
	}
	if _, err := d.Token(); err != io.EOF {
		return unreadable(fmt.Errorf("data after the request: %v", err))
	}
	return nil
}

func unreadable(err error) *wire.Refusal {
	return &wire.Refusal{Code: wire.BadRequest, Message: fmt.Sprintf("cannot read the request: %v", err)}
}
