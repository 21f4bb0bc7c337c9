package hypervisor

import (
	"strings"

	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/ssh"
)

// target returns the SSH destination for migrating a VM to node.
//
// migration_mapping maps a node to another host name. A node that is not listed keeps its own name. (The RHCS
// vm agent used the mapping's first entry in that case, which ssh could not reach.) migration_uri
// (qemu+ssh://%s/system) may add a user, a port, and libvirt's keyfile and no_verify parameters. The URI's
// transport is ignored, because migrations always use SSH.
func target(vm *conf.VM, node string) (ssh.Destination, error) {
	to := ssh.Destination{Host: mapped(vm.Mapping, node), Node: node}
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

// mapped returns the host name for node in a mapping of the form member:target,member2:target2, or node
// itself if it is not listed (docs/dev/rhcs/rgmanager.md, "Virtual machines: attributes").
func mapped(mapping, node string) string {
	for entry := range strings.SplitSeq(mapping, ",") {
		member, name, ok := strings.Cut(strings.TrimSpace(entry), ":")
		if ok && member == node && name != "" {
			return name
		}
	}
	return node
}
