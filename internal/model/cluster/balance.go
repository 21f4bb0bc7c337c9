package cluster

import (
	"fmt"
	"time"
)

// Balance is the state of balancing by load. All figures are means over the latest measured minute.
type Balance struct {
	Mode      string `json:"mode"`      // advise or auto
	Threshold int    `json:"threshold"` // in percent of a node's CPUs
	// Nodes omits the nodes that have no recent figures.
	Nodes []NodeLoad `json:"nodes"`
	// VMs has the number of busy CPUs of each started VM on those nodes, by service name.
	VMs map[string]float64 `json:"vms"`
	// Advice is the migration that the mode auto would begin. It is nil in that mode.
	Advice *AdvisedMove `json:"advice,omitempty"`
	// Obstacle says why no VM leaves a busy node.
	Obstacle string `json:"obstacle,omitempty"`
}

// NodeLoad is the CPU use of a node.
type NodeLoad struct {
	Node    string `json:"node"`
	Percent int    `json:"percent"`
	Busy    bool   `json:"busy"` // it has stayed above the threshold
}

// AdvisedMove is a live migration and the figures that justify it.
type AdvisedMove struct {
	Service string `json:"service"`
	From    string `json:"from"`
	To      string `json:"to"`
	Reason  string `json:"reason"`
}

// Notice describes the advice, or why a busy node gets no relief. It returns "" if there is neither, or if b is nil.
func (b *Balance) Notice() string {
	if b == nil {
		return ""
	}
	if a := b.Advice; a != nil {
		return fmt.Sprintf("Migrate %s to %s: %s", a.Service, a.To, a.Reason)
	}
	var busy []string
	for _, n := range b.Nodes {
		if n.Busy {
			busy = append(busy, fmt.Sprintf("%s (%d%%)", n.Node, n.Percent))
		}
	}
	if len(busy) == 0 || b.Obstacle == "" {
		return ""
	}
	return fmt.Sprintf("The CPUs of %s stay busy: %s", Abbreviate(busy), b.Obstacle)
}

// CPUTimes is one reading of the CPU counters of a host and its running domains.
type CPUTimes struct {
	At         time.Time
	Busy, Idle time.Duration
	Guests     map[string]time.Duration // keyed by libvirt domain name
}
