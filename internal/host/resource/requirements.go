package resource

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"

	"fangnetz/internal/host/lvm"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/blockdev"
	"fangnetz/internal/sys/mounts"
)

// Requirements examines what a service needs of this node, without starting anything. It can hang on a disk.
func (h *Host) Requirements(ctx context.Context, text string, svc conf.Service) (r cluster.Requirements, err error) {
	read, err := h.readFor(ctx, text, svc.FullName(), missingAtStart)
	if err != nil {
		return r, err
	}
	group := read.tree.group(svc.FullName())
	if group == nil {
		return r, nil
	}
	r.Obstacles = slices.Clone(group.lacks)
	for _, m := range read.tree.Missing("/", svc.FullName()) {
		r.Missing = append(r.Missing, m.Problem)
	}
	w := &requirementWalk{Requirements: &r, tree: read.tree, devices: svc.Depend == "", network: svc.Depend == ""}
	r.Complete, w.identifiable = true, w.devices
	for _, p := range inStartOrder(group.Ordered(Up)) {
		w.add(&task{ctx: ctx, call: p.call(Action{Name: "start"})}, p)
	}
	return r, nil
}

// requirementWalk follows a start. A resource can provide what a later one needs, so that its absence proves nothing.
type requirementWalk struct {
	*cluster.Requirements
	tree             *Tree
	devices, network bool // no resource so far can have provided these
	identifiable     bool // like devices, but a volume group does not count, because its volumes keep their identities
	mounted          bool
}

func (w *requirementWalk) add(t *task, p *TreeNode) {
	typ, why := p.Resource.Type, ""
	disk := typ.Name == "fs" || typ.Name == "clusterfs"
	if path := devicePath(t.device()); disk && w.identifiable && cluster.InDev(path) {
		w.Disks = append(w.Disks, t.hostMounts(path))
	}
	switch {
	case typ.Name == "ip" && w.network:
		why = w.address(t)
	case disk && w.devices && cluster.InDev(t.device()):
		w.Devices = append(w.Devices, t.device())
	case disk && w.devices && devicePath(t.device()) != t.device() && missingFile("/run/udev/control") == "" && !lvm.Enabled(""):
		w.Devices = append(w.Devices, devicePath(t.device()))
	default:
		w.Complete = false
		why = w.program(t, typ)
	}
	if why != "" {
		w.Obstacles = append(w.Obstacles, p.Resource.FullName()+": "+why)
	}
	if typ.Name != "ip" && !typ.mounts() && !strings.HasPrefix(typ.Name, "nfs") {
		w.identifiable = w.identifiable && typ.Name == "lvm"
		w.devices, w.network = false, w.network && (typ.Name == "lvm" || typ.Name == "drbd")
	}
	w.mounted = w.mounted || typ.mounts()
}

// hostMounts returns where the host has mounted the resource's device, whose path is in /dev.
func (t *task) hostMounts(path string) cluster.ServiceDevice {
	d, number := cluster.ServiceDevice{Path: path}, blockdev.Number(path)
	table, _ := mounts.Active("")
	table = slices.DeleteFunc(table, func(m mounts.Mount) bool { return deviceOf(m) != number })
	d.Mounted = slices.ContainsFunc(table, func(m mounts.Mount) bool { return m.Point == filepath.Clean(t.attr("mountpoint")) })
	if elsewhere := len(table) > 0 && !d.Mounted; elsewhere && t.call.Type == "fs" && !slices.Contains(clusterTypes, table[0].Type) {
		d.MountedOn, d.ReadOnly = table[0].Point, !slices.ContainsFunc(table, func(m mounts.Mount) bool { return !m.Has("ro") })
	}
	return d
}

// address leaves the state of the link to the probe of the uplink, which notices a repair sooner.
func (w *requirementWalk) address(t *task) string {
	watched := t.watched()
	t.call.Attrs = slices.Insert(t.call.Attrs, 0, conf.Attr{Key: "monitor_link", Value: "0"})
	ip, _, _ := conf.Address(t.attr("address"))
	if at, _, _ := t.choose(ip.Unmap()); at != nil && watched {
		w.Links = append(w.Links, at.Name)
	}
	return t.missingSubnet()
}

// program examines the server that a resource runs.
func (w *requirementWalk) program(t *task, typ *Type) string {
	if owner, err := user.Lookup(t.dataOwner()); err == nil && w.mounted {
		w.Accounts = words(w.Accounts, owner.Username+"="+owner.Uid)
	}
	switch config := t.attr("config_file"); {
	case typ.Path != "": // the requirements of an installed agent are unknown
	case typ.Name == "script" && InitName(t.attr("file")) != "":
		return w.unit(t)
	case typ.Name == "postgres-8" && len(postgresDirs()) == 0:
		return "PostgreSQL is not installed"
	case typ.Name == "nfsexport" && w.network && t.nfs() != nil:
		return "the NFS server is not running"
	case w.network && !w.tree.mountsPath("/", config):
		return cmp.Or(missingSamba(typ), missingConfig(config))
	}
	return missingSamba(typ)
}

// missingConfig accepts a path through a dangling link, which may lead to shared storage.
func missingConfig(file string) string {
	for dir := file; filepath.IsAbs(dir) && dir != "/"; dir = filepath.Dir(dir) {
		if _, err := os.Readlink(dir); err == nil {
			return ""
		}
	}
	return missingFile(file)
}

func (w *requirementWalk) unit(t *task) string {
	unit, text := t.scriptUnit()
	if unit == "" {
		return ""
	}
	u := t.showUnit(unit)
	switch members := t.members(u); {
	case u["LoadState"] == "masked":
		return unit + " is masked"
	case u.supervises() && (u["KillMode"] == "process" || u["KillMode"] == "none"):
		w.Advice = append(w.Advice, unit+" has KillMode="+u["KillMode"]+", so a stop can leave processes behind")
	case u.supervises():
	case len(members) > 0:
		instance := strings.TrimSuffix(slices.Min(members), ".service")
		w.Advice = append(w.Advice, fmt.Sprintf(`%s supervises no process, and stands for other units; use file="/etc/init.d/%s"`, unit, instance))
	case !hasStatus.MatchString(text):
		w.Advice = append(w.Advice, unit+" supervises no process, so the cluster cannot notice a dead daemon; use a unit without RemainAfterExit, or a script with the action status")
	}
	return ""
}

// dataOwner returns the account that must own the files of a database, or "".
func (t *task) dataOwner() string {
	server := t.call.Type
	if server == "script" {
		server, _, _ = strings.Cut(strings.ReplaceAll(InitName(t.attr("file")), "-", "@"), "@")
	}
	switch server {
	case "postgres-8", "postgresql", "pgsql":
		return cmp.Or(t.attr("postmaster_user"), t.attr("pgdba"), "postgres")
	case "mysql", "mysqld", "mariadb":
		return "mysql"
	case "openldap", "slapd":
		return account("ldap", "openldap")
	case "oracledb", "orainstance":
		return t.attr("user")
	}
	return ""
}
