package cluster

// Requirements is what a <service> needs of one node.
type Requirements struct {
	ServiceFacts
	Devices   []string // block devices that must exist before the start
	Links     []string // interfaces that must reach the network
	Missing   []string // describes the missing agents and scripts
	Obstacles []string // other reasons why a start would fail
	Advice    []string
}

// ServiceFacts is what a node reports about a <service>, in addition to its problems.
type ServiceFacts struct {
	// Accounts has the UIDs that own data on the service's file systems, such as "postgres=104".
	Accounts string `json:",omitempty"`
	// Complete is set if the check covers all resources. Only a start tests a script or a server.
	Complete bool `json:",omitempty"`
}
