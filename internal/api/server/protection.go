package server

import (
	"net/http"

	"fangnetz/internal/api/wire"
)

// inspecting wraps a handler that needs the backend to implement an optional interface T, such as
// wire.Inspector. If the backend does not, the request is refused as unsupported. Add each T to the compile-time
// checks in package daemon.
func inspecting[T any](serve func(T, *http.Request) (any, error)) func(wire.Backend, *http.Request) (any, error) {
	return func(b wire.Backend, r *http.Request) (any, error) {
		if i, ok := b.(T); ok {
			return serve(i, r)
		}
		return nil, &wire.Refusal{Code: wire.Unsupported, Message: "this server does not support " + r.URL.Path}
	}
}

// serveProtection reports which services would not survive the failure of a node.
//
//	> GET /v1/protection
//	< 200 {"services":2,"risks":[{"node":"node2","kind":"memory","services":["vm:db"],"cause":"..."}]}
func serveProtection(i wire.Inspector, r *http.Request) (any, error) {
	return i.Protection(r.Context())
}

// serveDisks returns the disks of a VM.
//
//	> GET /v1/disks?service=vm:web
//	< 200 [{"target":"vda","device":"disk","source":"/vm/web.qcow2","format":"qcow2"}]
func serveDisks(i wire.Inspector, r *http.Request) (any, error) {
	return i.Disks(r.Context(), r.URL.Query().Get("service"))
}

// serveOutline returns the active cluster.conf, reduced to names and placement rules.
//
//	> GET /v1/config/outline
//	< 200 "<cluster name=\"alpha\" config_version=\"8\">..."
func serveOutline(i wire.Inspector, r *http.Request) (any, error) { return i.Outline(r.Context()) }

// serveWhatIf forecasts the cluster with only the nodes `up`.
func serveWhatIf(i wire.Inspector, r *http.Request) (any, error) {
	return i.WhatIf(r.Context(), r.URL.Query()["up"])
}
