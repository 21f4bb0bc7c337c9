package doctor

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"fangnetz/internal/host/readiness"
	"fangnetz/internal/host/resource"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/mounts"
)

// units maps a resource type to the names that distributions use for the system service of its server.
var units = map[string][]string{
	"apache": {"apache2", "httpd"}, "mysql": {"mariadb", "mysql", "mysqld"}, "postgres-8": {"postgresql"},
	"named": {"named", "bind9"}, "openldap": {"slapd"},
}

// resources reports cluster resources that this node also mounts or starts by itself at boot; mounting a file
// system on two nodes corrupts it. resources also reports missing scripts and agents.
func resources(ctx context.Context, h *host, out *notes) error {
	text, err := conf.ReadFile(h.path(h.File))
	if errors.Is(err, fs.ErrNotExist) {
		return nil // the "cluster.conf" check reports the missing file
	}
	if err != nil {
		return err
	}
	doc, err := conf.Parse(h.File, text)
	if err != nil {
		return err
	}
	if rm, ok := doc.Root().First("rm"); ok {
		atBoot(h, out, rm, mounts.Fstab(h.Root))
	}
	serviceReadiness(ctx, h, out, string(text))
	return missingSoftware(ctx, h, out, doc)
}

// serviceReadiness checks that this node has the devices, networks and servers of its <service>s.
func serviceReadiness(ctx context.Context, h *host, out *notes, config string) {
	services := slices.DeleteFunc(readiness.ServicesOf(h.Conf, h.Node.ID), func(svc conf.Service) bool { return svc.VM != nil })
	if len(services) == 0 {
		return
	}
	report := h.Readiness(ctx, readiness.Request{VMs: services, Config: config, Timeout: checkTime / 2})
	for _, svc := range services {
		for _, p := range report.Problems[svc.FullName()] {
			if p.Check != readiness.SoftwareCheck { // missingSoftware has the remedy
				out.problem(p, []string{svc.FullName()})
			}
		}
		for account := range strings.FieldsSeq(report.Services[svc.FullName()].Accounts) {
			name, uid, _ := strings.Cut(account, "=")
			out.fact("account", name, uid)
		}
		for _, d := range report.Services[svc.FullName()].Disks {
			if moves := len(h.Conf.AllowedNodes(svc.Domain)) > 1; moves && d.ID != "" && !d.Local {
				out.fact("disk", d.Path, d.ID)
			}
		}
	}
}

// atBoot reports the resources below parent that are also in fstab or enabled at boot.
func atBoot(h *host, out *notes, parent conf.Element, fstab mounts.Table) {
	for _, e := range parent.Elements() {
		attr := func(name string) string { v, _ := e.Attr(name); return v }
		if e.Name() == "fs" {
			for _, m := range fstab {
				if (m.Device == attr("device") || m.Point == filepath.Clean(attr("mountpoint"))) && !m.Has("noauto") {
					out.fault("editor /etc/fstab", "%s is in /etc/fstab and is also the cluster resource fs %q; mounting it on two nodes corrupts the file system", m.Point, attr("name"))
				}
			}
		}
		starts := units[e.Name()]
		if name := resource.InitName(attr("file")); e.Name() == "script" && name != "" {
			starts = []string{name}
		}
		for _, name := range starts {
			if h.starts(name) {
				out.warn("systemctl disable "+name, "%s is enabled at boot and is also the cluster resource %s %q, so it could run on two nodes", name, e.Name(), attr("name"))
			}
		}
		atBoot(h, out, e, fstab)
	}
}
