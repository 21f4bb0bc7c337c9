package server

import (
	"net/http"

	"fangnetz/internal/api/wire"
)

// serveSync answers when all members have stored a VM's current record: its definition, UEFI variables and TPM
// state.
//
//	> POST /v1/records/sync
//	> {"service":"vm:web"}
//	< 200 {"result":0,"owner":2}
func serveSync(b wire.Backend, r *http.Request, req wire.ServiceRequest) (any, error) {
	return b.SyncRecord(r.Context(), req.Service)
}

// serveRestore restores a VM's record (definition, UEFI variables and TPM state) from an archived copy.
//
//	> POST /v1/records/restore
//	> {"service":"vm:web","copy":"definition-3"}
//	< 200 {"result":0}
func serveRestore(b wire.Backend, r *http.Request, req wire.RestoreRecord) (any, error) {
	return b.RestoreRecord(r.Context(), req)
}
