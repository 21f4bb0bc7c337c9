// Package mirror implements <rm drbd="manage">: the Primary of a DRBD resource follows its VM, and a Primary that loses
// its peer continues only after the peer is outdated, fenced, or durably listed as stale (I37). The package never forces
// a promotion, and never discards data.
package mirror

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"fangnetz/internal/host/drbd"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/wait"
)

const (
	// commandTime limits one operation on a resource. DRBD's commands can wait for a disk or for the peer.
	commandTime = time.Minute
	// pause is the time between two looks at a resource that is expected to change.
	pause = 500 * time.Millisecond
)

// Cluster is the Keeper's interface to the daemon.
type Cluster interface {
	// Inventory returns the active configuration and what it uses.
	Inventory(ctx context.Context) (Inventory, error)
	// View returns what the cluster knows about a node and some VMs.
	View(ctx context.Context, peer cluster.NodeID, vms []string) View
	// Ask has a member call Keeper.Answer. The error means that it has not answered.
	Ask(ctx context.Context, peer cluster.NodeID, r Request) (Reply, error)
	// ListStale lists the replica of a lost node in View.Stale. It returns nil once no later quorum can lack that entry.
	ListStale(ctx context.Context, peer cluster.NodeID, resource string) error
	// Unlist asks for the removal of an entry, and does not wait.
	Unlist(ctx context.Context, resource string, entry cluster.StaleReplica)
	// AwaitDown ends the grace time of a lost node, and waits until that node is Down.
	AwaitDown(ctx context.Context, peer cluster.NodeID) error
	// Fence switches a member off.
	Fence(ctx context.Context, peer cluster.NodeID) error
	Report(ctx context.Context, replicas []cluster.Replica)
}

// Inventory is the result of Cluster.Inventory. Without Config.ManageDRBD, the other fields are empty.
type Inventory struct {
	Config   *conf.Config
	Disks    map[string][]string // the images of each VM, by name
	Services conf.StorageUses
}

// View is the result of Cluster.View.
type View struct {
	Present      bool // this node is a member of a quorum
	Peer         Presence
	PeerReplicas []cluster.Replica
	Owner, Busy  bool // see facts

	Stale       map[string]cluster.StaleReplica // by resource
	ListsStale  bool                            // the cluster has a witness, and all members know Stale
	MayListPeer bool                            // the absent peer would heed an entry
	Overridden  bool                            // cman_tool expected has formed the quorum, so Stale can lack entries
}

// Keeper manages the DRBD resources of one node. Its methods are safe for concurrent use.
type Keeper struct {
	Self    cluster.NodeID
	Cluster Cluster
	System  System
	// Guest reports whether this host runs a VM (I35), and the handover of its outgoing migration or "".
	Guest func(vm string) (runs bool, handover cluster.Handover)
	Log   *slog.Logger

	loading sync.Mutex // orders the calls of load, and guards files
	files   files
	fencing chan struct{} // a lock that lets several resources share one fencing

	reading      sync.Mutex // guards the next four fields
	latest       []drbd.Device
	readAt       time.Time
	present      Trust     // as of the last View.Present
	downgradedAt time.Time // when View.ListsStale last ended

	mu        sync.Mutex
	inventory Inventory
	resources map[string]*resource // all that DRBD's files define
}

// resource is the state of one DRBD resource. Keeper.mu guards its record.
type resource struct {
	name string
	turn chan struct{} // a lock for changes; nobody holds it while asking the peer, except through the handler
	record
}

type record struct {
	config  drbd.Resource
	peer    cluster.NodeID
	vms     []string
	managed bool
	problem string // see misconfiguration
	mark    drbd.Mark
	stored  *drbd.Mark // nil if there is no file
	doubted bool
	// peerLacksDisk says why a doubt outlasts the connection.
	peerLacksDisk bool
	// listed is the entry of View.Stale in the previous round. healed is the latest entry that this node has seen end.
	listed, healed cluster.StaleReplica
	holds          int  // the starts and disk moves that have not opened the device yet
	opened         bool // the connection may allow two Primaries
	// raised is set once the resource has been up. If an administrator then takes it down, only a start brings it up.
	raised  bool
	raiseAt time.Time // of the next attempt
	tending bool
	disk    diskWatch
	sync    syncWatch
	failure string // the last one that was logged
}

func (k *Keeper) read(r *resource) record {
	k.mu.Lock()
	defer k.mu.Unlock()
	return r.record
}

// update changes a record, and stores its mark.
func (k *Keeper) update(r *resource, change func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	change()
	switch {
	case !r.doubted:
		r.mark.Objection = r.problem
	case r.peerLacksDisk:
		r.mark.Objection = "may be old, and the other node has no disk; run drbdadm attach " + r.name + " there"
	default:
		r.mark.Objection = "may be old, because its peer may have continued alone; connect it"
	}
	switch changed := r.stored == nil || *r.stored != r.mark; {
	case !r.managed && r.stored != nil:
		_ = k.System.SetMark(r.name, nil) // the handler also asks whether the resource is managed
		r.mark, r.stored = drbd.Mark{}, nil
	case r.managed && changed && k.System.SetMark(r.name, &r.mark) == nil: // the next round repeats a failed write
		r.stored = new(r.mark)
	}
}

// where returns the resources that satisfy a predicate, sorted by name. The predicate runs under Keeper.mu.
func (k *Keeper) where(wanted func(*resource) bool) (found []*resource) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(k.resources)) {
		if r := k.resources[name]; wanted(r) {
			found = append(found, r)
		}
	}
	return found
}

func isManaged(r *resource) bool { return r.managed }

// look returns the current facts about a resource.
func (k *Keeper) look(ctx context.Context, r *resource) (facts, error) {
	devices, err := k.devices(ctx)
	return k.factsOf(ctx, r, devices), err
}

func (k *Keeper) factsOf(ctx context.Context, r *resource, devices []drbd.Device) facts {
	now := k.read(r)
	v := k.Cluster.View(ctx, now.peer, now.vms)
	f := facts{State: drbd.StateOf(devices, r.name), Mark: now.mark, peer: v.Peer, doubted: now.doubted, used: now.holds > 0, owner: v.Owner, busy: v.Busy}
	f.present, f.mayListPeer, f.entry = v.Present, v.MayListPeer, v.Stale[r.name]
	listed := f.entry.Node == k.Self && f.entry != now.healed
	f.doubted = f.doubted || listed
	f.rival = slices.ContainsFunc(v.PeerReplicas, func(o cluster.Replica) bool { return o.Resource == r.name && o.Data == cluster.ReplicaCurrent })
	for _, vm := range now.vms {
		if runs, handover := k.Guest(vm); runs {
			f.used, f.claim = true, max(f.claim, claimOf(handover, v.Owner && !v.Busy))
		}
	}
	return f
}

// change runs an operation with the resource's lock and its current facts.
func (k *Keeper) change(ctx context.Context, r *resource, do func(facts) error) error {
	return r.locked(ctx, func() error {
		f, err := k.look(ctx, r)
		if err != nil {
			return err
		}
		return do(f)
	})
}

func (r *resource) locked(ctx context.Context, do func() error) error {
	select {
	case r.turn <- struct{}{}:
		defer func() { <-r.turn }()
		return do()
	case <-ctx.Done():
		return fmt.Errorf("an earlier command is still running: %w", context.Cause(ctx))
	}
}

func (k *Keeper) admin(ctx context.Context, r *resource, args ...string) error {
	_, err := k.System.Admin(ctx, append(args, r.name)...)
	return err
}

// each runs an operation on several resources at once.
func each(ctx context.Context, all []*resource, do func(context.Context, *resource) error) error {
	ctx, cancel := context.WithTimeout(ctx, commandTime)
	defer cancel()
	return errors.Join(wait.Map(all, max(1, len(all)), func(r *resource) error {
		if err := do(ctx, r); err != nil {
			return fmt.Errorf("DRBD resource %s: %w", r.name, err)
		}
		return nil
	})...)
}
