package mirror

import (
	"cmp"
	"context"
	"errors"

	"fangnetz/internal/host/drbd"
)

// Op is what a node asks of its peer.
type Op string

// The values of Op.
const (
	Share    Op = "share"    // become the second Primary
	Demote   Op = "demote"   // give up an unused Primary
	Settle   Op = "settle"   // see Keeper.settle
	Outdate  Op = "outdate"  // the sender has lost the connection, and wants to write
	Confirm  Op = "confirm"  // the sender has continued alone, and wants to start a VM
	Overrule Op = "overrule" // the sender has continued alone, and its guest is writing
)

// Request is a message to the other node of a resource.
type Request struct {
	Op       Op
	Resource string
}

// Reply answers a Request.
type Reply struct {
	Problem string `json:",omitempty"` // empty after a success
	Claim   Claim  `json:",omitempty"`
}

func (k *Keeper) ask(ctx context.Context, r *resource, op Op) error {
	reply, err := k.Cluster.Ask(ctx, k.read(r).peer, Request{op, r.name})
	if err == nil && reply.Problem != "" {
		return errors.New("on the other node, " + reply.Problem)
	}
	return err
}

func (k *Keeper) named(ctx context.Context, name string) (*resource, error) {
	err := k.load(ctx, false)
	if found := k.where(func(r *resource) bool { return r.name == name }); len(found) > 0 {
		return found[0], nil
	}
	return nil, cmp.Or(err, errUndefined)
}

var errUndefined = errors.New("no file in " + drbd.ConfigDir + " defines it")

// Answer carries out the request of a peer.
func (k *Keeper) Answer(ctx context.Context, q Request) (reply Reply) {
	r, err := k.named(ctx, q.Resource)
	switch {
	case err != nil:
	case q.Op == Share:
		err = k.change(ctx, r, func(f facts) error {
			if err := k.open(ctx, r); err != nil {
				return err
			}
			return k.makePrimary(ctx, r, f)
		})
	default:
		err = k.change(ctx, r, func(f facts) error {
			if reply.Claim = f.claim; f.Ahead() {
				reply.Claim = NewerData
			}
			switch {
			case q.Op == Demote && f.used, q.Op == Settle && f.busy:
				return errInUse
			case q.Op == Demote:
				return k.demote(ctx, r)
			case q.Op == Settle:
				return k.settle(ctx, r, f)
			}
			return k.yield(ctx, r, f, q.Op)
		})
	}
	if err != nil {
		reply.Problem = err.Error()
	}
	return reply
}

var errInUse = errors.New("a VM uses it")

// yield carries out facts.toYield until DRBD's state shows that the replica can no longer be promoted.
func (k *Keeper) yield(ctx context.Context, r *resource, f facts, op Op) (err error) {
	for err == nil {
		switch f.toYield(op) {
		case nothing:
			return nil
		case refuse:
			if f.Primary && f.used {
				return errInUse
			}
			return errors.New("it has writes that this copy lacks; see 'Split brain' in cluster-storage(5)")
		case disconnect:
			k.update(r, func() { r.managed, r.mark.Unsettled = true, true })
			err = k.admin(ctx, r, "disconnect", "--force")
		case demote:
			err = k.demote(ctx, r)
		case outdate:
			k.Log.Warn("outdating a DRBD replica, because its peer continues alone", "resource", r.name)
			err = k.System.Outdate(ctx, f.Current[0])
		}
		if err == nil {
			f, err = k.look(ctx, r)
		}
	}
	return err
}
