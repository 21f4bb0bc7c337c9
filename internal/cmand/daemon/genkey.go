package daemon

import (
	"context"
	"crypto/ecdh"
	"crypto/hpke"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/api/server"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// Keyring stores the corosync authentication key on this node. A new key is stored by all members or by
// none. A stored key is pending until the running cluster switches to it (keyswitch.go), or else until all
// nodes have been stopped.
type Keyring interface {
	// File returns the path of the key file that persists across restarts.
	File() string
	// Store durably writes a pending key next to the key file, and replaces any earlier pending key.
	Store(key []byte) error
	// Drop removes the pending key, if there is one.
	Drop() error
	// Stage copies the pending key, whose SHA-256 must be sum, next to the key file that corosync reads.
	Stage(sum string) error
	// Load renames the staged key to corosync's key file, unless that file already has the given sum.
	Load(sum string) error
	// Reload makes corosync reread its key file on all nodes that it can reach.
	Reload(ctx context.Context) error
	// Keep moves the pending key to the persistent key file if corosync already uses it, and reports whether
	// it did.
	Keep() (kept bool, err error)
	// Sums returns the hexadecimal SHA-256 of the key in the persistent key file and of the pending key. A
	// sum is empty if that key does not exist. After an error neither is known.
	Sums() (kept, waiting string, err error)
	// Revoke durably records that the persistent key and the pending key must be replaced.
	Revoke() error
	// Revoked reports whether Revoke has recorded the key with this sum.
	Revoked(sum string) bool
}

const (
	keySize         = 256              // length of a key in bytes
	keyRound        = 20 * time.Second // timeout for all members to complete one step
	keyPollInterval = 10 * time.Second // interval between checks of a pending key
	// keyAlone applies while other nodes are offline: this node must have had quorum for this long before it
	// makes permanent a pending key that corosync already uses.
	keyAlone = 5 * time.Minute
)

// The steps of a key change.
const (
	// In the step keyOffer, each member sends a public key with which the new key is then encrypted.
	// corosync's own encryption is not enough, because the old key may be compromised.
	keyOffer = "offer"
	keyStore = "store"
	keyDrop  = "drop"

	// The steps that switch a running cluster to the new key; see keyswitch.go.
	keyStage   = "stage"
	keyLoad    = "load"
	keyConfirm = "confirm"
	keyKeep    = "keep"
	keyEnd     = "end"
)

type (
	// keyStep tells the members to perform one step of a key change.
	keyStep struct {
		ID      string // identifies the key change
		Do      string
		Members cluster.NodeIDs           `json:",omitempty"` // with keyOffer: the nodes that will receive the key
		Sealed  map[cluster.NodeID][]byte `json:",omitempty"` // with keyStore: the key, encrypted for each member
		Sum     string                    `json:",omitempty"` // with keyDrop and the online switch: the KeySum of the new key
	}
	// keyDone answers a step.
	keyDone struct {
		ID, Do  string
		Public  []byte `json:",omitempty"` // with keyOffer: the sender's public key
		Problem string `json:",omitempty"` // why the step failed
	}
	// keyLeft asks the other members whether they have the sender's pending key. After a restart, cmand does
	// not know whether all members have stored it.
	keyLeft struct{ Sum string }
	// keyFound answers keyLeft. Has reports whether the sender has the key.
	keyFound struct {
		To  cluster.NodeID
		Sum string
		Has bool
	}
)

// keyRotation distributes a new corosync key. Only the event loop may use its state.
type keyRotation struct {
	*link
	keyring Keyring // may be nil
	act     func(context.Context, wire.Action) (wire.Answer, error)
	status  func(context.Context) (cluster.Status, error)
	change  *keyChange // the change in progress, or nil
	pending *newKey    // the key that is being distributed, or nil
	wait    *keyWait   // the step whose answers this node awaits as the initiator
	leading bool       // whether this node is the initiator of a key change
	known   bool       // false while this node must ask, with keyLeft, whether the others have its pending key
}

// keyWait collects the answers to a step on the node that initiated the key change. The event loop owns it.
type keyWait struct {
	id, do  string
	members cluster.NodeIDs
	answers chan keyAnswer // buffered for all answers
}

type keyAnswer struct {
	node cluster.NodeID
	keyDone
}

func keySuite() (hpke.KEM, hpke.KDF, hpke.AEAD) {
	return hpke.DHKEM(ecdh.X25519()), hpke.HKDFSHA256(), hpke.ChaCha20Poly1305()
}

// KeySum returns the hexadecimal SHA-256 of a key, by which the Keyring methods identify it.
func KeySum(key []byte) string {
	sum := sha256.Sum256(key)
	return hex.EncodeToString(sum[:])
}

var errOnItsWay = errors.New("another key change is in progress")

// Genkey makes all members store a new corosync key, and activates it if that is safe.
func (r *keyRotation) Genkey(ctx context.Context, g wire.Genkey) (wire.GenkeyAnswer, error) {
	r.awaitKeyChange(ctx)
	if g.Revoke && r.keyring != nil {
		return r.revokeKey(ctx)
	}
	return r.changeKey(ctx, g, false)
}

// changeKey is Genkey. With `brief`, its maintenance mode ends even if this node fails.
func (r *keyRotation) changeKey(ctx context.Context, g wire.Genkey, brief bool) (wire.GenkeyAnswer, error) {
	var c *conf.Config
	var v cluster.View
	if !r.query(ctx, func() { c, v = r.conf(), r.core.View() }) {
		return wire.GenkeyAnswer{}, errStopping
	}
	refuse := func(code wire.Code, format string, args ...any) (wire.GenkeyAnswer, error) {
		return wire.GenkeyAnswer{}, &wire.Refusal{Code: code, Message: fmt.Sprintf(format, args...)}
	}
	a := wire.GenkeyAnswer{}
	for _, n := range c.Nodes {
		if v.Members.Has(n.ID) {
			a.Nodes = append(a.Nodes, n.Name)
		} else {
			a.Away = append(a.Away, n.Name)
		}
	}
	switch {
	case r.keyring == nil:
		return refuse(wire.Unsupported, "a single-node cluster does not run corosync and needs no key")
	case !c.Totem.SecAuth:
		return refuse(wire.Unsupported, "corosync uses no key because <totem secauth> is off")
	case !v.Quorate:
		return refuse(wire.NoQuorum, "%v", cluster.NoQuorum)
	case len(a.Away) > 0 && !g.Force:
		return refuse(wire.Busy, "%s is not a member and would miss the new key; start it first, or use --force and copy the key to it afterwards", strings.Join(a.Away, ", "))
	}
	a.File = r.keyring.File()
	busy := false
	if !r.query(ctx, func() { busy, r.leading = r.leading, true }) {
		return wire.GenkeyAnswer{}, errStopping
	}
	if busy {
		return refuse(wire.Busy, "%v", errOnItsWay)
	}
	defer r.query(context.WithoutCancel(ctx), func() { r.leading = false })
	r.log.Warn("distributing a new corosync key", "members", v.Members, "by", server.Caller(ctx))
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx)) // a client that disconnects must not leave the change incomplete
	defer cancel()
	go func() {
		select {
		case <-r.stopped:
			cancel()
		case <-ctx.Done():
		}
	}()
	postponed, err := r.lead(ctx, v.Members, brief || len(a.Away) > 0) // a lasting mode needs more members
	switch {
	case err != nil:
		r.log.Error("cannot change the corosync key", "err", err)
		return wire.GenkeyAnswer{}, err
	case postponed != "":
		r.log.Warn("new corosync key stored; stop all nodes to activate it", "file", a.File, "reason", postponed)
	default:
		r.log.Warn("the new corosync key is active", "file", a.File)
	}
	a.Active, a.Postponed = postponed == "", postponed
	return a, nil
}

// lead runs a key change as its initiator. If the key is stored but not activated, `postponed` gives the
// reason.
func (r *keyRotation) lead(ctx context.Context, members cluster.NodeIDs, brief bool) (postponed string, err error) {
	key := make([]byte, keySize)
	rand.Read(key) // crypto/rand.Read never fails
	id := rand.Text()
	// Wait until keyEnd has been delivered to this node, so that it is ordered before the keyOffer of the
	// next change.
	defer r.step(ctx, cluster.NodeIDs{r.self}, keyStep{ID: id, Do: keyEnd})
	if err := r.distribute(ctx, id, key, members); err != nil {
		return "", err
	}
	return r.switchKey(ctx, keyStep{ID: id, Sum: KeySum(key)}, members, brief)
}

// distribute makes all members store a key. After an error, each member either lacks the key or will learn
// that the change was aborted.
func (r *keyRotation) distribute(ctx context.Context, id string, key []byte, members cluster.NodeIDs) error {
	kem, kdf, aead := keySuite()
	sealed := map[cluster.NodeID][]byte{}
	offers, err := r.step(ctx, members, keyStep{ID: id, Do: keyOffer, Members: members})
	for _, o := range offers {
		public, perr := kem.NewPublicKey(o.Public)
		if perr == nil {
			sealed[o.node], perr = hpke.Seal(public, kdf, aead, []byte(id), key)
		}
		if perr != nil && err == nil {
			err = fmt.Errorf("%s: cannot encrypt the key: %v", r.nameOf(ctx, o.node), perr)
		}
	}
	if err == nil {
		_, err = r.step(ctx, members, keyStep{ID: id, Do: keyStore, Sealed: sealed})
	}
	if err != nil {
		r.broadcastUnreplicated(ctx, unreplicated{KeyStep: &keyStep{ID: id, Do: keyDrop, Sum: KeySum(key)}})
		return fmt.Errorf("nothing was changed: %w", err)
	}
	return nil
}

func (r *keyRotation) nameOf(ctx context.Context, id cluster.NodeID) string {
	name := "node " + id.String()
	r.query(ctx, func() { name = r.conf().NodeName(id) })
	return name
}

// step multicasts a step and collects the members' answers. The error is the first problem, which includes a
// member that leaves or does not answer in time.
func (r *keyRotation) step(ctx context.Context, members cluster.NodeIDs, s keyStep) (answers []keyAnswer, err error) {
	w := &keyWait{s.ID, s.Do, members, make(chan keyAnswer, 4*len(members))}
	if !r.query(ctx, func() { r.wait = w }) {
		return nil, errStopping
	}
	r.broadcastUnreplicated(ctx, unreplicated{KeyStep: &s})
	answered := func(id cluster.NodeID) bool {
		return slices.ContainsFunc(answers, func(o keyAnswer) bool { return o.node == id })
	}
	late := time.NewTimer(keyRound)
	defer late.Stop()
	for len(answers) < len(members) {
		select {
		case a := <-w.answers:
			if a.Problem != "" && err == nil && members.Has(a.node) {
				err = fmt.Errorf("%s: %s", r.nameOf(ctx, a.node), a.Problem)
			}
			if members.Has(a.node) && !answered(a.node) {
				answers = append(answers, a)
			}
		case <-late.C:
			for _, id := range members {
				if err == nil && !answered(id) {
					err = fmt.Errorf("%s: %w", r.nameOf(ctx, id), errLate)
				}
			}
			return answers, err
		case <-r.stopped:
			return answers, errStopping
		}
	}
	return answers, err
}
