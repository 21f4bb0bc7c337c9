package conf

import (
	"net/netip"

	"github.com/beevik/etree"
)

// MemoryPath is the way by which a live migration sends the guest's memory. The zero value means SSH.
type MemoryPath struct {
	Direct  bool         // the two QEMUs connect to each other
	TLS     bool         // a direct connection uses libvirt's TLS
	Network netip.Prefix // migration_network of <rm>; always valid if Direct is set
}

// Transport returns the path's value of migration_transport.
func (p MemoryPath) Transport() string {
	switch {
	case !p.Direct:
		return "ssh"
	case p.TLS:
		return "tls"
	}
	return "tcp"
}

func (p MemoryPath) networkText() string {
	if !p.Direct {
		return ""
	}
	return p.Network.String()
}

// defaultMemoryPath reads the path that <rm> sets for all VMs.
func (r *reader) defaultMemoryPath(rm *etree.Element) {
	p := &r.set.services["vm"].VM.Memory
	if text, given := attr(rm, "migration_network"); given {
		if network, err := netip.ParsePrefix(text); err == nil && network.Bits() > 0 {
			p.Network = network.Masked()
		} else {
			r.ignore(rm, "migration_network", "migration_network %q is ignored: expected a network such as 10.0.5.0/24", text)
		}
	}
	r.transport(rm, p)
}

// transport reads migration_transport. Any mistake selects SSH, so that it cannot expose a guest's memory.
func (r *reader) transport(e *etree.Element, p *MemoryPath) {
	const key = "migration_transport"
	text, given := attr(e, key)
	if !given {
		return
	}
	p.Direct, p.TLS = false, false
	switch {
	case text == "ssh":
	case text != "tcp" && text != "tls":
		r.ignore(e, key, "%s %q is treated as ssh: expected ssh, tcp or tls", key, text)
	case !p.Network.IsValid():
		r.ignore(e, key, "%s %q is treated as ssh: <rm> has no valid migration_network", key, text)
	default:
		p.Direct, p.TLS = true, text == "tls"
	}
}
