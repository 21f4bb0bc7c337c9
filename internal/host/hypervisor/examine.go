package hypervisor

import (
	"context"
	"slices"

	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/vmrecord"
	"fangnetz/internal/sys/ssh"
)

// What `cmand doctor` asks about a host, beside what a running one notices.

// FileDefinition returns the file that svc is created from. Its text is empty if there is none.
func FileDefinition(svc conf.Service) (vmrecord.XMLFile, error) {
	s, err := findSource(svc)
	return s.xmlFile(), err
}

// CheckPeer goes the way that a migration of each machine to node would go, up to
// libvirtd there.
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
		if machines {
			_, err = findLibvirtd(ctx, conn)
		}
		conn.Close()
		if err != nil {
			return err
		}
	}
	return nil
}
