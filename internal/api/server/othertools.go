package server

import (
	"net/http"
	"os"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
)

// serveHold keeps a VM on this node until the calling process exits.
//
//	> POST /v1/services/hold
//	> {"service":"vm:web","seconds":600}
//	< 200 {"result":0,"owner":1}
func serveHold(b wire.ToolBackend, r *http.Request) (any, error) {
	var req wire.Hold
	if err := decode(r.Body, &req); err != nil {
		return nil, err
	}
	pid := 0
	if cred, ok := r.Context().Value(peerKey{}).(*caller); ok {
		pid = int(cred.Pid)
	}
	return b.Hold(r.Context(), req, pid)
}

// serveBackup records the results of daily backups, and those that begin.
//
//	> POST /v1/services/backup
//	> {"ended":[{"service":"vm:web","began":1799114400}],"next":["vm:db"]}
//	< 200 {"result":0}
func serveBackup(b wire.ToolBackend, r *http.Request) (any, error) {
	var req cluster.BackupReport
	if err := decode(r.Body, &req); err != nil {
		return nil, err
	}
	return b.ReportBackup(r.Context(), req)
}

// serveMoveDisk begins to move a disk of a running VM.
//
//	> POST /v1/disks/move
//	> {"service":"vm:web","disk":"vda","to":"/srv/new/web.qcow2"}
//	< 200 {"result":0,"move":{"id":"...","node":1,"disk":"vda",...}}
func serveMoveDisk(b wire.ToolBackend, r *http.Request) (any, error) {
	var req wire.MoveDisk
	if err := decode(r.Body, &req); err != nil {
		return nil, err
	}
	return b.MoveDisk(r.Context(), req)
}

// serveManualStart answers the start guard.
//
//	> POST /v1/guard/start
//	> {"service":"vm:web"}
//	< 200 {"result":-1,"owner":2,"problem":"vm:web is started on node2; ..."}
func serveManualStart(b wire.ToolBackend, r *http.Request) (any, error) {
	var req wire.ManualStart
	if err := decode(r.Body, &req); err != nil {
		return nil, err
	}
	return b.ManualStart(r.Context(), req)
}

// OwnUser names the user of this process as Caller would.
func OwnUser() string {
	login, _ := os.ReadFile("/proc/self/loginuid") // on failure, the login user is omitted
	return callerName(uint32(os.Getuid()), string(login))
}
