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

// An administrator can replace or shrink the volume of a stopped service under its name. An explicit enable then accepts
// the device on which the online nodes of the service agree. A node that is away is compared when it returns.
//
// No member may have a replaced device, and nothing else may use the new one. While all its nodes are online, a disabled
// <service> also accepts a copy beside the old device; for a VM, cmand record restore does that.
// Otherwise the start refuses the device, as every failover and migration does.

// replacementQuestion asks a member about the devices of a service. For a device without New, the member answers with
// the identity that it finds. For the others, it answers with its objection to the replacement.
type replacementQuestion struct {
	question
	Service string
	Devices []rgmanager.Replacement
	Copied  bool `json:",omitempty"` // the old devices may still exist
	// Sizes asks for the sizes of devices, by path. With Rescan, the member first rescans them.
	Sizes  map[string]sizedDevice `json:",omitempty"`
	Rescan bool                   `json:",omitempty"`
}

// restingService is what the cluster knows about a service that runs nowhere.
type restingService struct {
	name          string
	conf          *conf.Config
	members       cluster.NodeIDs
	online        []cluster.NodeID // the members that may run it; this node is first if it is one of them
	nodeAway      bool             // a node that may run it is no member
	acceptsCopies bool
	identities    map[string]string      // by path
	sizes         map[string]sizedDevice // by path
}

// resting reports false unless the service runs nowhere, and a member may run it.
func (d *Daemon) resting(ctx context.Context, service string) (restingService, bool) {
	var svc *conf.Service
	s := restingService{name: service, sizes: map[string]sizedDevice{}}
	d.query(ctx, func() {
		if m := d.core.Manager(); m != nil && m.Quorate && m.AtRest(service) {
			s.conf, s.members = d.conf(), d.core.View().Members
			svc = s.conf.Service(service)
			s.identities, s.acceptsCopies = m.ServiceDevices(service), m.AcceptsCopies(service)
			for path, size := range m.ServiceSizes(service) {
				s.sizes[path] = sizedDevice{blockdev.ID(s.identities[path]), size}
			}
		}
	})
	if svc == nil {
		return s, false
	}
	if svc.VM != nil {
		recorded := d.executor.keeper(s.conf).StorageOnly(*svc).Storage
		s.identities = recorded.Devices()
		for image, place := range recorded {
			if place.Size != 0 {
				s.sizes[image] = sizedDevice{place.Device, place.Size}
			}
		}
	}
	for _, id := range s.conf.AllowedNodes(svc.Domain) {
		switch {
		case !s.members.Has(id):
			s.nodeAway = true
		case id == d.self:
			s.online = slices.Insert(s.online, 0, id)
		default:
			s.online = append(s.online, id)
		}
	}
	return s, len(s.online) > 0
}

// replacements returns the new devices and sizes that an enable of a service would accept.
func (d *Daemon) replacements(ctx context.Context, service string) rgmanager.DevicesReplaced {
	found := rgmanager.DevicesReplaced{Service: service}
	if s, ok := d.resting(ctx, service); ok {
		found.Devices = d.newDevices(ctx, s)
		for _, r := range found.Devices {
			delete(s.sizes, r.Path)
		}
		found.Shrunk = d.shrunkDevices(ctx, s)
	}
	return found
}

func (d *Daemon) newDevices(ctx context.Context, s restingService) []rgmanager.Replacement {
	if len(s.identities) == 0 {
		return nil
	}
	q := replacementQuestion{Service: s.name, Copied: s.acceptsCopies && !s.nodeAway}
	for _, path := range slices.Sorted(maps.Keys(s.identities)) {
		q.Devices = append(q.Devices, rgmanager.Replacement{Path: path, Old: s.identities[path]})
	}
	q.Devices = slices.DeleteFunc(d.askReplacement(ctx, s.online[0], q).Devices, func(r rgmanager.Replacement) bool { return !cluster.DifferentDevices(r.Old, r.New) })
	if len(q.Devices) == 0 {
		return nil
	}
	for _, id := range s.members { // one at a time, like diskMoves.askTarget
		if a := d.askReplacement(ctx, id, q); a.Problem != "" {
			d.log.Warn("the new device is not accepted", "service", s.name, "node", s.conf.NodeName(id), "reason", a.Problem)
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
		a.Sizes = d.seeSizes(ctx, svc, q)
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
	if len(replaced.Devices)+len(replaced.Shrunk) == 0 {
		return
	}
	var err error
	if !cluster.IsTree(service) {
		err = d.recordReplacements(ctx, service, replaced)
	}
	if err == nil {
		by := server.Caller(ctx)
		_, err = d.request(ctx, func(id string) rgmanager.Event {
			replaced.ID, replaced.From, replaced.By = id, d.self, d.userAtNode(by)
			return replaced
		})
	}
	if err != nil {
		d.log.Warn("cannot accept the new device", "service", service, "err", err)
	}
}

// recordReplacements puts the new devices and sizes into the newest record of a VM, and waits until all members have that.
func (d *Daemon) recordReplacements(ctx context.Context, service string, replaced rgmanager.DevicesReplaced) error {
	forget := vmrecord.Forget{Replaced: map[string]blockdev.ID{}, Shrunk: replaced.Shrunk}
	for _, r := range replaced.Devices {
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
