package daemon

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/core/local"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/host/diskuse"
	"fangnetz/internal/host/mirror"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/wait"
)

// mirrorTime is how long a member may work on a mirror.Request. A state change can wait until DRBD notices a dead link.
const mirrorTime = 15 * time.Second

type mirrorQuestion struct {
	question
	mirror.Request
}

// mirrorLink implements mirror.Cluster.
type mirrorLink struct {
	d *Daemon
	// The Keeper makes one call of Inventory at a time.
	parsed   *conf.Config
	services conf.StorageUses
}

func (l *mirrorLink) Inventory(ctx context.Context) (mirror.Inventory, error) {
	c, err := l.d.ActiveConfig(ctx)
	if err != nil || !c.ManageDRBD {
		return mirror.Inventory{Config: c}, err
	}
	if c != l.parsed {
		l.parsed, l.services = c, conf.StorageUsesOf([]byte(l.d.activeText(context.WithoutCancel(ctx))))
	}
	disks := map[string][]string{}
	for _, vm := range l.d.diskMoves.use.All(ctx, c, diskuse.Cached) {
		for _, image := range vm.Images {
			disks[vm.Name] = append(disks[vm.Name], image.Names...)
		}
	}
	return mirror.Inventory{Config: c, Disks: disks, Services: l.services}, nil
}

func (l *mirrorLink) View(ctx context.Context, peer cluster.NodeID, vms []string) mirror.View {
	v, d := mirror.View{Busy: true}, l.d
	d.query(ctx, func() {
		m := d.core.Manager()
		if m == nil {
			return
		}
		v = mirror.View{Present: m.Quorate && !m.Released(d.self), Overridden: m.Overridden, Stale: maps.Clone(m.StaleReplicas),
			ListsStale: m.ListsStale(), MayListPeer: peer != 0 && m.MayListStale(peer)}
		switch {
		case !v.Present || peer == 0:
		case m.KnownDown(peer):
			v.Peer = mirror.Down
		case d.core.View().Members.Has(peer):
			v.Peer, v.PeerReplicas = mirror.Member, m.Health(peer).Replicas
		}
		for _, vm := range vms {
			o, _ := m.Ownership("vm:" + vm)
			v.Owner, v.Busy = v.Owner || o.Owner == d.self, v.Busy || m.Occupied("vm:"+vm)
		}
	})
	return v
}

func (l *mirrorLink) Ask(ctx context.Context, peer cluster.NodeID, r mirror.Request) (mirror.Reply, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, mirrorTime+time.Second, errLate)
	defer cancel()
	a := l.d.askMember(ctx, peer, mirrorTime, func(q *question) unreplicated { return unreplicated{Mirror: &mirrorQuestion{*q, r}} })
	if a.Mirror == nil {
		return mirror.Reply{}, errors.New("cannot ask the other node: " + a.Problem)
	}
	return *a.Mirror, nil
}

func (l *mirrorLink) ListStale(ctx context.Context, peer cluster.NodeID, resource string) error {
	r, err := l.d.request(ctx, func(id string) rgmanager.Event {
		return rgmanager.ReplicaStale{ID: id, From: l.d.self, Peer: peer, Resource: resource}
	})
	if err == nil && r.Result != cluster.Success { // a warning means that the entry may not be durable
		return errors.New(cmp.Or(r.Problem, r.Result.String()))
	}
	return err
}

func (l *mirrorLink) Unlist(ctx context.Context, resource string, entry cluster.StaleReplica) {
	l.d.runOnLoop(ctx, func() []local.Effect {
		return l.d.core.Multicast(time.Now(), rgmanager.ReplicaHealed{Resource: resource, Entry: entry})
	})
}

func (l *mirrorLink) AwaitDown(ctx context.Context, peer cluster.NodeID) error {
	return l.d.awaitDown(ctx, peer)
}

func (l *mirrorLink) Fence(ctx context.Context, peer cluster.NodeID) error {
	c, err := l.d.ActiveConfig(ctx)
	if err != nil {
		return err
	}
	a, err := l.d.Fence(ctx, wire.FenceRequest{Node: c.NodeName(peer), Action: wire.FenceOff, Requester: wire.FencePeerHandler})
	if err == nil && a.Result != wire.FenceSuccess {
		return errors.New(cmp.Or(a.Problem, "its fence devices have failed"))
	}
	return err
}

func (l *mirrorLink) Report(ctx context.Context, replicas []cluster.Replica) {
	l.d.monitor.SetReplicas(ctx, replicas)
}

func (d *Daemon) answerMirror(ctx context.Context, q mirrorQuestion) {
	limited, cancel := context.WithTimeout(ctx, q.Time)
	defer cancel()
	d.broadcastUnreplicated(ctx, unreplicated{Answer: &answer{ID: q.ID, Mirror: new(d.o.Mirrors.Answer(limited, q.Request))}})
}

// FencePeer implements wire.StorageBackend.
func (d *Daemon) FencePeer(ctx context.Context, r wire.FencePeerRequest) (wire.FencePeerAnswer, error) {
	verdict, err := d.o.Mirrors.FencePeer(ctx, r.Resource)
	return wire.FencePeerAnswer{Status: int(verdict)}, err
}

// awaitSync waits until the DRBD devices of a rebooted host are in sync. The limit does not end a resynchronization
// that the manager waits for.
func (d *Daemon) awaitSync(ctx context.Context, limit time.Duration) error {
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for !d.o.Mirrors.Raised(limited) {
		if wait.Sleep(limited, time.Second) != nil {
			return errors.New("a DRBD resource has not come up; see drbdadm status")
		}
	}
	err, syncs := d.o.Rebooter.AwaitSync(limited), false
	d.query(ctx, func() { syncs = d.core.Manager() != nil && d.core.Manager().Resynchronizing() != "" })
	if err != nil && syncs && ctx.Err() == nil {
		return d.awaitSync(ctx, limit)
	}
	return err
}

// leaveMirrors runs after the event loop has ended.
func (d *Daemon) leaveMirrors() {
	ctx, cancel := context.WithTimeout(context.Background(), tasksTime)
	defer cancel()
	d.o.Mirrors.Leave(ctx, d.core.HostShutsDown())
}
