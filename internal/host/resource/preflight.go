package resource

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	"fangnetz/internal/model/conf"
)

// preflight predicts whether this node can start the resources that a configuration update adds to or
// restarts in a running service. It returns the first obstacle, or "". `group` must belong to the new tree,
// and Compare must have marked that tree.
func preflight(group *TreeNode) string {
	// A resource can provide what a later one needs: a file system may hold a script, and a script may bring
	// up an interface. Only what is certain to be missing is reported. The exception is smbd, which is
	// checked regardless of the earlier resources.
	filesKnown, networkKnown := true, true
	for _, p := range inStartOrder(group.toStart()) {
		typ, why := p.Resource.Type, ""
		t := &task{call: p.call(Action{Name: "start"})}
		switch {
		case typ.Path != "": // the requirements of an installed agent are unknown
		case typ.Name == "samba" || typ.Name == "smb":
			why = missingSamba(typ)
		case strings.HasPrefix(typ.Name, "tomcat-") && filesKnown:
			why = missingFile(t.attr("config_file"))
		case typ.Name == "ip" && networkKnown:
			why = t.missingSubnet()
		case typ.Name == "script" && filesKnown:
			why = unusableScript("/", t.attr("file"))
		case typ.Name == "fs" && filesKnown:
			why = missingFile(t.device())
		}
		if why != "" {
			return fmt.Sprintf("%s would fail to start: %s", p.Resource.FullName(), why)
		}
		if typ.Name != "service" && typ.Name != "ip" {
			filesKnown, networkKnown = false, networkKnown && typ.mounts()
		}
	}
	return ""
}

// hostAddressConflicts describes the service addresses that an update adds and that are this host's own
// addresses. Every member runs this check, regardless of where the service runs.
func hostAddressConflicts(ctx context.Context, old, next *Tree) (conflicts []string) {
	known := map[netip.Addr]bool{}
	for _, p := range inStartOrder(old.Groups) {
		known[p.serviceAddress()] = true
	}
	for _, p := range inStartOrder(next.Groups) {
		ip := p.serviceAddress()
		if !ip.IsValid() || known[ip] {
			continue
		}
		link, err := holder(ip)
		if err != nil || link == nil {
			continue
		}
		t := &task{ctx: ctx, call: p.call(Action{Name: "status"})}
		if own, err := t.own(ip, link); err == nil && own {
			conflicts = append(conflicts, fmt.Sprintf("%s: %s is this node's own address on %s; give the service a separate address", t.call.Group, ip, link.Name))
		}
	}
	return conflicts
}

// serviceAddress returns the address of an ip resource, or the zero Addr.
func (p *TreeNode) serviceAddress() netip.Addr {
	if p.Resource.Type.Name != "ip" {
		return netip.Addr{}
	}
	text, _ := p.Attr("address")
	ip, _, _ := conf.Address(text)
	return ip.Unmap()
}

// inStartOrder lists the TreeNodes and their descendants.
func inStartOrder(nodes []*TreeNode) (all []*TreeNode) {
	for _, p := range nodes {
		all = append(append(all, p), inStartOrder(p.Ordered(Up))...)
	}
	return all
}

func (t *task) missingSubnet() string {
	ip, _, ok := conf.Address(t.attr("address"))
	if !ok {
		return "the address is invalid"
	}
	if at, _, detail := t.choose(ip.Unmap()); at == nil {
		return "no usable interface is in its subnet" + detail
	}
	return ""
}

func missingSamba(typ *Type) string {
	builtIn := typ.Path == "" && (typ.Name == "samba" || typ.Name == "smb")
	if builtIn && missingFile("/usr/sbin/smbd") != "" && missingFile("/usr/local/sbin/smbd") != "" {
		return "smbd is not installed"
	}
	return ""
}

func missingFile(name string) string {
	if _, err := os.Stat(name); filepath.IsAbs(name) && errors.Is(err, fs.ErrNotExist) {
		return name + " does not exist"
	}
	return ""
}
