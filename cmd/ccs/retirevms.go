package main

import (
	"context"
	"fmt"
	"strings"

	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/ssh"
)

// undefineScript removes the start guard, and undefines the VMs that stdin lists. It prints the names
// of those that remain. A definition on another file system than /etc may be shared with the members, and stays.
const undefineScript = `[ ! -e "$s/guard.json" ] || rm -f /etc/libvirt/hooks/qemu.d/fangnetz /etc/libvirt/hooks/daemon.d/fangnetz
while read -r name; do
	file=/etc/libvirt/qemu/$name.xml
	[ -e "$file" ] || continue
	uuid=$(xmllint --xpath 'string(/domain/uuid)' "$file") # virsh would take a name that is a number for an ID
	[ "$(stat -c %m "$(readlink -f "$file")")" = "$(stat -c %m /etc)" ] && [ ! -e "/run/libvirt/qemu/$name.xml" ] &&
		virsh -c ` + conf.DefaultURI + ` undefine --keep-nvram --keep-tpm --managed-save --snapshots-metadata --checkpoints-metadata --domain "$uuid" </dev/null >/dev/null 2>&1 ||
		printf '%s\n' "$name"
done`

// undefineVMs removes the cluster's VMs from the libvirt of a former node, where nothing would keep them from
// starting a second time.
func (c *command) undefineVMs(ctx context.Context, h *shellHost, node string, config *conf.Config) error {
	var list strings.Builder
	for _, svc := range config.Services {
		for _, name := range svc.VMs {
			fmt.Fprintln(&list, name)
		}
		if svc.VM != nil {
			fmt.Fprintln(&list, svc.Name)
		}
	}
	left, err := h.script(ctx, "s="+ssh.Quote(h.stateDir)+"; "+undefineScript, list.String())
	for name := range strings.Lines(left) {
		c.warn("%s still has a definition of the VM %s, which is running, shared or unreachable there; never start it on that host", node, strings.TrimSpace(name))
	}
	return err
}
