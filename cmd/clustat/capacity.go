package main

import "fangnetz/internal/model/cluster"

// jsonViolation is a node that runs several services of an anti-affinity group.
type jsonViolation struct {
	Group    string         `json:"group"`
	Node     string         `json:"node"`
	NodeID   cluster.NodeID `json:"node_id"`
	Services []string       `json:"services"`
}

func violationsJSON(st cluster.Status) (list []jsonViolation) {
	for _, v := range st.Violations {
		list = append(list, jsonViolation{v.Group, st.NodeName(v.Node, "unknown"), v.Node, v.Services})
	}
	return list
}
