package hypervisor

import (
	"context"
	"slices"

	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/vmrecord"
	"fangnetz/internal/sys/ssh"
)

// This file holds the checks that `cmand doctor` runs in addition to those of a running cmand.

// FileDefinition returns the domain XML file that the VM's xmlfile or path attribute leads to. Its text is
// empty if there is none.
func FileDefinition(svc conf.Service) (vmrecord.XMLFile, error) {
	s, err := findSource(svc)
	return s.xmlFile(), err
}

// CheckPeer tests the route that a migration of each VM to node would take: it logs in over SSH and
// connects to libvirtd there. If no VMs are configured, it tests only the login.
func CheckPeer(ctx context.Context, dialer *ssh.Dialer, c *conf.Config, node string) error {
	var all []ssh.Destination
	for _, svc := range c.Services {
		if svc.VM == nil {
			continue
		}
		to, err := target(svc.VM, node)
		if err != nil {
			return err
		}
		if !slices.Contains(all, to) {
			all = append(all, to)
		}
	}
	machines := len(all) > 0
	if !machines {
		all = append(all, ssh.Destination{Host: node})
	}
	for _, to := range all {
		conn, err := dialer.Dial(ctx, to)
		if err != nil {
			return err
		}
		if err = checkTargetHost(ctx, conn, dialer, node); err == nil && machines {
			_, err = findLibvirtd(ctx, conn)
		}
		if err == nil {
			err = mappingDetour(conn, to)
		}
		conn.Close()
		if err != nil {
			return err
		}
	}
	return nil
}

// CheckLink tests the SSH login to a node at one of its names.
func CheckLink(ctx context.Context, node, name string) error {
	to := ssh.Destination{Host: node}
	if name != node {
		to.Via = name
	}
	conn, err := new(ssh.Dialer).Dial(ctx, to)
	if err == nil {
		conn.Close()
	}
	return err
}
