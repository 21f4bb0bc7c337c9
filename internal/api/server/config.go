package server

import (
	"fmt"
	"io"
	"net/http"
	"strconv"

	"fangnetz/internal/api/wire"
)

// serveConfig returns the active cluster.conf or an earlier version.
//
//	> GET /v1/config?version=7
//	< 200 {"version":7,"text":"PD94bWwg..."}
func serveConfig(b wire.Backend, r *http.Request) (any, error) {
	version := 0
	if v := r.URL.Query().Get("version"); v != "" {
		var err error
		if version, err = strconv.Atoi(v); err != nil || version < 1 {
			return nil, &wire.Refusal{Code: wire.BadRequest, Message: fmt.Sprintf("version %q is not a positive integer", v)}
		}
	}
	return b.Config(r.Context(), version)
}

// serveObjections returns the reasons why an update would be refused.
//
//	> POST /v1/config
//	> <?xml version="1.0"?><cluster name="alpha" config_version="8">...
//	< 200 ["ip:10.0.0.1 goes from service:a to service:b, but service:a may run on node1: disable it first."]
func serveObjections(b wire.Backend, r *http.Request) (any, error) {
	text, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, unreadable(err)
	}
	against, err := b.Objections(r.Context(), text)
	return append([]string{}, against...), err // encode an empty list as [], not null
}

// serveCheck validates a cluster.conf.
//
//	> POST /v1/config/check
//	> <?xml version="1.0"?><cluster name="alpha" config_version="8">...
//	< 200 {"findings":[{"severity":"error","line":12,"column":9,"message":"..."}]}
func serveCheck(b wire.Backend, r *http.Request) (any, error) {
	text, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, unreadable(err)
	}
	checker, ok := b.(wire.Checker)
	if !ok {
		return nil, &wire.Refusal{Code: wire.Unsupported, Message: "this server does not validate configurations"}
	}
	return checker.Check(r.Context(), text)
}

// serveForecast returns what an update would do to each service.
//
//	> POST /v1/config/forecast
//	> <?xml version="1.0"?><cluster name="alpha" config_version="8">...
//	< 200 [{"name":"vm:db","from":"node2","stops":true}]
func serveForecast(f wire.Forecaster, r *http.Request) (any, error) {
	text, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, unreadable(err)
	}
	return f.Forecast(r.Context(), text)
}

// serveConfigHistory lists the configurations that have been active.
//
//	> GET /v1/config/history
//	< 200 [{"version":7,"since":1262304000,"size":2345,"nodes":2,"services":9}]
func serveConfigHistory(b wire.Backend, r *http.Request) (any, error) {
	return b.ConfigHistory(r.Context())
}
