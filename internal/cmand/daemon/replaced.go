package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"fangnetz/internal/api/server"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/host/storage"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/model/vmrecord"
	"fangnetz/internal/sys/blockdev"
)

// An administrator can replace the volume of a stopped service under its name. An explicit enable then accepts the new
// device if all nodes of the service see it under that name, no member has the old one, and nothing else uses it.
// A disabled <service> also accepts a copy beside the old device; for a VM, cmand record restore does that.
// Otherwise the start refuses the device, as every failover and migration does.

// replacementQuestion asks a member about the devices of a service. For a device without New, the member answers with
// the identity that it finds. For the others, it answers with its objection to the replacement.
type replacementQuestion struct {
	question
	Service string
	Devices []rgmanager.Replacement
	Copied  bool `json:",omitempty"` // the old devices may still exist
}

// replacements returns the new devices that an enable of a service would accept.
func (d *Daemon) replacements(ctx context.Context, service string) []rgmanager.Replacement {
	var svc *conf.Service
	var c *conf.Config
	var members cluster.NodeIDs
	known, q := map[string]string{}, replacementQuestion{Service: service}
	d.query(ctx, func() {
		if m := d.core.Manager(); m != nil && m.Quorate && m.AtRest(service) {
			c, members = d.conf(), d.core.View().Members
			svc = c.Service(service)
			maps.Copy(known, m.ServiceDevices(service))
			q.Copied = m.AcceptsCopies(service)
		}
	})
	if svc == nil {
		return nil
	}
	if svc.VM != nil {
		known = d.executor.keeper(c).StorageOnly(*svc).Storage.Devices()
	}
	nodes := c.AllowedNodes(svc.Domain)
	if len(known) == 0 || len(nodes) == 0 || slices.ContainsFunc(nodes, func(id cluster.NodeID) bool { return !members.Has(id) }) {
		return nil
	}
	for _, path := range slices.Sorted(maps.Keys(known)) {
		q.Devices = append(q.Devices, rgmanager.Replacement{Path: path, Old: known[path]})
	}
	first := nodes[0]
	if slices.Contains(nodes, d.self) {
		first = d.self
	}
	q.Devices = slices.DeleteFunc(d.askReplacement(ctx, first, q).Devices, func(r rgmanager.Replacement) bool { return !cluster.DifferentDevices(r.Old, r.New) })
	if len(q.Devices) == 0 {
		return nil
	}
	for _, id := range members { // one at a time, like diskMoves.askTarget
		if a := d.askReplacement(ctx, id, q); a.Problem != "" {
			d.log.Warn("the new device is not accepted", "service", service, "node", c.NodeName(id), "reason", a.Problem)
			return nil
		}
	}
	return q.Devices
}

func (d *Daemon) askReplacement(ctx context.Context, id cluster.NodeID, q replacementQuestion) answer {
	return d.askMember(ctx, id, findTime, func(asked *question) unreplicated {
		q.question = *asked
		return unreplicated{Replacement: &q}
	})
}

func (d *Daemon) answerReplacement(ctx context.Context, q replacementQuestion) {
	d.answerFromStorage(ctx, q.question, func(ctx context.Context) (a answer, err error) {
		c, err := d.ActiveConfig(ctx)
		if err != nil || c.Service(q.Service) == nil {
			return a, cmp.Or(err, errRemoved)
		}
		svc := *c.Service(q.Service)
		for _, r := range q.Devices {
			found, err := d.identify(ctx, c, svc, r.Path)
			if err == nil && r.New != "" {
				err = d.objectToReplacement(ctx, c, svc, r, found, q.Copied)
			}
			if err != nil {
				return a, err
			}
			a.Devices = append(a.Devices, rgmanager.Replacement{Path: r.Path, Old: r.Old, New: found})
		}
		return a, nil
	})
}

// identify returns the identity of the device at a path, also of a logical volume that is not active, or "".
func (d *Daemon) identify(ctx context.Context, c *conf.Config, svc conf.Service, path string) (string, error) {
	if !slices.Contains(c.AllowedNodes(svc.Domain), d.self) {
		return "", nil
	}
	if filepath.IsAbs(path) {
		survey := &storage.Survey{Limit: findTime / 3}
		return string(survey.Locate(ctx, domxml.Disk{Type: "block", Source: domxml.Source{Dev: path}}).Device), nil
	}
	found, err := d.o.Hypervisor.Locate(ctx, svc, path)
	return string(found.Device), err
}

func (d *Daemon) objectToReplacement(ctx context.Context, c *conf.Config, svc conf.Service, r rgmanager.Replacement, found string, copied bool) error {
	if slices.Contains(c.AllowedNodes(svc.Domain), d.self) && found != r.New {
		return fmt.Errorf("%s is not the new device (%s)", r.Path, r.New)
	}
	if old := blockdev.ID(r.Old).Find(""); old != "" && !copied {
		return fmt.Errorf("the former device still exists as /dev/%s", old.Name())
	}
	users := d.users(ctx, c)
	if svc.VM != nil {
		users.Except = svc.Name
	} else {
		users.Services.Devices = slices.DeleteFunc(users.Services.Devices, func(path string) bool { return path == r.Path })
	}
	return users.CheckUnusedAs(r.Path, blockdev.ID(r.New))
}

// acceptReplacements precedes an explicit enable. If it fails, the start refuses the new device, and names the remedy.
func (d *Daemon) acceptReplacements(ctx context.Context, service string) {
	replaced := d.replacements(ctx, service)
	if len(replaced) == 0 {
		return
	}
	var err error
	if !cluster.IsTree(service) {
		err = d.recordReplacements(ctx, service, replaced)
	}
	if err == nil {
		by := server.Caller(ctx)
		_, err = d.request(ctx, func(id string) rgmanager.Event {
			return rgmanager.DevicesReplaced{ID: id, From: d.self, By: d.userAtNode(by), Service: service, Devices: replaced}
		})
	}
	if err != nil {
		d.log.Warn("cannot accept the new device", "service", service, "err", err)
	}
}

// recordReplacements puts the new devices into the newest record of a VM, and waits until all members have that.
func (d *Daemon) recordReplacements(ctx context.Context, service string, replaced []rgmanager.Replacement) error {
	forget := vmrecord.Forget{Replaced: map[string]blockdev.ID{}}
	for _, r := range replaced {
		forget.Replaced[r.Path] = blockdev.ID(r.New)
	}
	sync := func() (wire.Answer, error) { return d.SyncRecord(ctx, service) }
	restore := func() (wire.Answer, error) { return d.restore(ctx, service, vmrecord.Current, forget) }
	// The first sync keeps an edit of the stopped VM, which the restored record would otherwise overrule.
	for _, step := range []func() (wire.Answer, error){sync, restore, sync} {
		if a, err := step(); err != nil || a.Result != cluster.Success {
			return cmp.Or(err, errors.New(a.Problem))
		}
	}
	return nil
}
