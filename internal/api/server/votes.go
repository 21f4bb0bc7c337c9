package server

import (
	"net/http"

	"fangnetz/internal/api/wire"
)

// serveExpected sets the expected votes of all nodes.
//
//	> POST /v1/expected
//	> {"votes":1}
//	< 200 {}
func serveExpected(b wire.Backend, r *http.Request, v wire.VotesRequest) (any, error) {
	return struct{}{}, b.SetExpected(r.Context(), v.Votes)
}

// serveVotes sets the votes of one node.
//
//	> POST /v1/votes
//	> {"node":"node2","votes":2}
//	< 200 {}
func serveVotes(b wire.Backend, r *http.Request, v wire.VotesRequest) (any, error) {
	return struct{}{}, b.SetVotes(r.Context(), v.Node, v.Votes)
}

// serveKill evicts a node from the cluster membership.
//
//	> POST /v1/kill
//	> {"node":"node2"}
//	< 200 {}
func serveKill(b wire.Backend, r *http.Request, n wire.NodeRequest) (any, error) {
	return struct{}{}, b.KillNode(r.Context(), n.Node)
}

// serveLeave makes the local node leave the cluster.
//
//	> POST /v1/leave
//	> {"remove":true}
//	< 200 {}
func serveLeave(b wire.Backend, r *http.Request, l wire.Leaving) (any, error) {
	return struct{}{}, b.LeaveCluster(r.Context(), l)
}
