package server

import (
	"net/http"

	"fangnetz/internal/api/wire"
)

// serveExamine runs the checks of cmand doctor on all members.
//
//	> POST /v1/examine
//	< 200 {"nodes":[{"node":"node1","findings":[{"severity":"warning","node":"node1","check":"modes",...}],"facts":{...}}]}
func serveExamine(b wire.Backend, r *http.Request) (any, error) { return b.Examine(r.Context()) }
