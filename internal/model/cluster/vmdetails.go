package cluster

// VMDetails lists the network interfaces and snapshots in the record of a VM.
type VMDetails struct {
	Interfaces []VMInterface `json:"interfaces"`
	Snapshots  []VMSnapshot  `json:"snapshots"` // parents first
	// NoDisplay is set if the VM has no display, and NoViewer if it has none that virt-viewer can reach.
	NoDisplay bool `json:"no_display,omitempty"`
	NoViewer  bool `json:"no_viewer,omitempty"`
	NoACPI    bool `json:"no_acpi,omitempty"` // no shutdown request can reach the guest
}

// NoACPIWarning and NoACPIRemedy are formats for the name of a VM with VMDetails.NoACPI.
const (
	NoACPIWarning = "%s has no ACPI, so each stop switches it off hard"
	NoACPIRemedy  = "virt-xml %s --edit --features acpi=on # applies at the next start"
)

// VMInterface is a network interface in the definition of a VM.
type VMInterface struct {
	MAC    string `json:"mac,omitempty"`    // in lowercase
	Type   string `json:"type"`             // bridge, network, direct, ...
	Source string `json:"source,omitempty"` // the host's bridge or device, or the libvirt network
	Model  string `json:"model,omitempty"`
}

// VMSnapshot is a libvirt snapshot of a VM.
type VMSnapshot struct {
	Name    string `json:"name"`
	Created int64  `json:"created,omitempty"` // seconds since the epoch
	State   string `json:"state,omitempty"`   // libvirt's term: running, shutoff, disk-snapshot, ...
	Current bool   `json:"current,omitempty"`
}

// VMAddresses holds the IP addresses of a running VM. The key is the MAC address of an interface, in lowercase.
type VMAddresses map[string][]string
