package cluster

// Load is the current CPU and memory use of a node or a VM.
type Load struct {
	CPUs   float64 `json:"cpus"`       // number of busy CPUs, such as 1.5
	Memory MiB     `json:"memory_mib"` // 0 if unknown
}

// Usage is the load of a node and its running domains. It is measured on demand and never replicated.
type Usage struct {
	Node NodeID `json:"node"`
	Load
	Guests  map[string]Load `json:"guests,omitempty"`  // keyed by libvirt domain name
	Problem string          `json:"problem,omitempty"` // why there are no figures
}
