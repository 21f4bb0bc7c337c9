package hypervisor

import (
	"strings"

	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/ssh"
)

// target says where the machine of svc is sent when it migrates to node.
//
// migration_mapping gives a node another name. A node that it does not list
// keeps its own; the vm agent took the mapping's first entry then, which no
// ssh could reach. migration_uri (qemu+ssh://%s/system) may add user and
// port, and libvirt's keyfile and no_verify; its transport does not matter, the
// machine always travels through SSH.
func target(vm *conf.VM, node string) (ssh.Destination, error) {
	to := ssh.Destination{Host: mapped(vm.Mapping, node)}
	u, err := vm.PeerURI(to.Host)
	if u == nil {
		return to, err
	}
	to.Host = u.Hostname()
	if strings.HasSuffix(u.Scheme, "+ssh") {
		to.User, to.Port = u.User.Username(), u.Port()
		to.Key, to.Any = u.Query().Get("keyfile"), u.Query().Get("no_verify") == "1"
	}
	return to, nil
}

// mapped looks node up in member:target,member2:target2 (rgmanager, "Virtual
// machines: attributes").
func mapped(mapping, node string) string {
	for entry := range strings.SplitSeq(mapping, ",") {
		member, name, ok := strings.Cut(strings.TrimSpace(entry), ":")
		if ok && member == node && name != "" {
			return name
		}
	}
	return node
}
