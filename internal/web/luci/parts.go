package luci

import (
	"context"
	"slices"
	"strings"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// parts holds the devices and snapshots of a VM, or the resources of a service.
type parts struct {
	Disks               []cluster.VMDisk
	Network             *vmNetwork // nil for a <service>, or if the record is unavailable
	Snapshots           []cluster.VMSnapshot
	NoDisplay, NoViewer bool // see cluster.VMDetails
	Resources           []resourceRow
	Problem             string // why the parts could not be listed
}

// resourceRow is a resource with its children.
type resourceRow struct {
	Name, State, Class string
	NonCritical        bool
	Children           []resourceRow
}

func (q *request) parts(r row) (p parts) {
	ctx, cancel := context.WithTimeout(q.Context(), statusTimeout)
	defer cancel()
	var err error
	if r.IsVM() {
		p, err = q.vmParts(ctx, r)
	} else {
		p.Resources, err = q.resources(ctx, r)
	}
	if err != nil {
		p.Problem = explain(err)
	}
	return p
}

func (q *request) vmParts(ctx context.Context, r row) (p parts, err error) {
	if p.Disks, err = q.site.feed.cmand.Disks(ctx, r.Name); err != nil {
		return p, err
	}
	details, err := q.site.feed.cmand.Details(ctx, r.Name)
	if err == nil {
		p.Network, p.Snapshots = new(q.network(r, details.Interfaces)), details.Snapshots
		p.NoDisplay, p.NoViewer = details.NoDisplay, details.NoViewer
	}
	return p, err
}

func (q *request) resources(ctx context.Context, r row) ([]resourceRow, error) {
	outline, err := q.site.feed.cmand.Outline(ctx)
	if err != nil {
		return nil, err
	}
	doc, err := conf.Edit("cluster.conf", []byte(outline))
	if err != nil {
		return nil, err
	}
	service, err := find(doc.Root(), serviceAt(r.Name))
	if err != nil {
		return nil, nil // the service was removed and is being stopped
	}
	failed := strings.Split(r.FailedResources, ", ")
	if r.Failure != nil && r.State != cluster.Started && r.Incident != nil {
		failed = append(failed, r.Failure.Resource)
	}
	if r.State == cluster.Failed || r.Waits != "" {
		return resourceRows(service, unknown, "busy", failed), nil
	}
	return resourceRows(service, r.Label, r.Class, failed), nil
}

// resourceRows returns a row for each child of an element. Each row gets the given state, unless its resource
// has failed.
func resourceRows(parent conf.Element, state, class string, failed []string) (rows []resourceRow) {
	for _, e := range parent.Elements() {
		if e.Name() == "action" {
			continue
		}
		subtree, _ := e.Attr("__independent_subtree")
		r := resourceRow{Name: e.Name() + ":" + identity(e), State: state, Class: class, NonCritical: subtree == "2" || subtree == "non-critical"}
		if slices.Contains(failed, r.Name) {
			r.State, r.Class, r.Children = "failed", "bad", resourceRows(e, "stopped", "off", failed)
		} else {
			r.Children = resourceRows(e, state, class, failed)
		}
		rows = append(rows, r)
	}
	return rows
}

// unmanagedGuest is a libvirt domain that could be added to cluster.conf.
type unmanagedGuest struct {
	cluster.Guest
	Node   string
	NodeID cluster.NodeID
}

// unmanaged lists the unmanaged libvirt domains whose names are not in `known`, sorted by name. A domain is
// listed for each node that runs it, or once if none does.
func (p picture) unmanaged(known []string) (guests []unmanagedGuest) {
	for _, m := range p.Status.Members {
		if m.Capacity == nil {
			continue
		}
		for _, g := range m.Capacity.Unmanaged {
			i, listed := slices.BinarySearchFunc(guests, g.Name, func(o unmanagedGuest, name string) int { return strings.Compare(o.Name, name) })
			switch {
			case listed && !g.Running, slices.Contains(known, g.Name):
			case listed && !guests[i].Running:
				guests[i] = unmanagedGuest{g, m.Name, m.ID}
			default:
				guests = slices.Insert(guests, i, unmanagedGuest{g, m.Name, m.ID})
			}
		}
	}
	return guests
}
