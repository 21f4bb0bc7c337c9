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

// Keyring is the key of the ring on this node. A new one is stored by all
// members or by none. It then waits for the online switch (keyswitch.go), or
// else until all nodes have been stopped.
type Keyring interface {
	// File is the file that holds the key from one start to the next.
	File() string
	// Store writes a key beside that file, durably, in the place of one that
	// waits there already.
	Store(key []byte) error
	// Drop forgets the key that waits; without one it does nothing.
	Drop() error
	// Stage copies the waiting key, which must have this sum, next to corosync's key file.
	Stage(sum string) error
	// Load renames the staged key to corosync's key file, unless that has this sum already.
	Load(sum string) error
	// Reload has corosync read its key file on all nodes that it can reach.
	Reload(ctx context.Context) error
	// Keep makes the key that waits that of the file, if the ring uses it by now.
	Keep() (kept bool, err error)
	// Sums tell the key in the file and the one that waits, by their SHA-256 as
	// hexadecimal digits; empty: there is none. An error says that it is not known.
	Sums() (kept, waiting string, err error)
}

const (
	keySize  = 256              // bytes
	keyRound = 20 * time.Second // for each step on all members
	keyLook  = 10 * time.Second // between looks at a key that waits
	keyAlone = 5 * time.Minute  // with quorum and without some nodes, after which it is kept
)

// The steps of a new key.
const (
	keyOffer = "offer" // a public key for the new key to travel under: that of the ring may be known
	keyStore = "store"
	keyDrop  = "drop"

	// The online switch.
	keyStage   = "stage"
	keyLoad    = "load"
	keyConfirm = "confirm"
	keyKeep    = "keep"
	keyEnd     = "end"
)

type (
	// keyStep tells the members of a new key what to do.
	keyStep struct {
		ID      string // of the new key
		Do      string
		Members cluster.NodeIDs           `json:",omitempty"` // offer: the nodes that are to have it
		Sealed  map[cluster.NodeID][]byte `json:",omitempty"` // store: the key, for each member
		Sum     string                    `json:",omitempty"` // from drop on: of the key
		Online  bool                      `json:",omitempty"` // offer: always true; release 0.4 reads it
	}
	// keyDone answers a step.
	keyDone struct {
		ID, Do  string
		Public  []byte `json:",omitempty"` // offer
		Online  bool   `json:",omitempty"` // always true; release 0.4 reads it
		Problem string `json:",omitempty"` // why it was not done
	}
	// keyLeft asks about a key that waits here: cmand was restarted, and does
	// not know whether all have stored it.
	keyLeft struct{ Sum string }
	// keyFound answers: the sender has it, or it has not.
	keyFound struct {
		To  cluster.NodeID
		Sum string
		Has bool
	}
)

// keyRotation distributes a new corosync key. Only the loop may use its state.
type keyRotation struct {
	*link
	keyring Keyring // nil: there is none
	act     func(context.Context, wire.Action) (wire.Answer, error)
	status  func(context.Context) (cluster.Status, error)
	change  *keyChange // nil: none
	pending *newKey    // on its way; nil: none
	wait    *keyWait   // what this node waits for, as the leader
	leading bool       // this node makes a new key
	known   bool       // another member has told what became of the key that waits here
}

// keyWait is a step that the leader waits for. The loop's.
type keyWait struct {
	id, do  string
	members cluster.NodeIDs
	answers chan keyAnswer // has room for all
}

type keyAnswer struct {
	node cluster.NodeID
	keyDone
}

func keySuite() (hpke.KEM, hpke.KDF, hpke.AEAD) {
	return hpke.DHKEM(ecdh.X25519()), hpke.HKDFSHA256(), hpke.ChaCha20Poly1305()
}

// KeySum identifies a key in the calls of a Keyring.
func KeySum(key []byte) string {
	sum := sha256.Sum256(key)
	return hex.EncodeToString(sum[:])
}

var errOnItsWay = errors.New("another key change is in progress")

// Genkey has all members store a new corosync key, and activates it if that is safe.
func (r *keyRotation) Genkey(ctx context.Context, g wire.Genkey) (wire.GenkeyAnswer, error) {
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
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx)) // a caller that hangs up leaves no node half way
	defer cancel()
	go func() {
		select {
		case <-r.stopped:
			cancel()
		case <-ctx.Done():
		}
	}()
	postponed, err := r.lead(ctx, v.Members)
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

// lead changes the key. postponed says why the key is only stored.
func (r *keyRotation) lead(ctx context.Context, members cluster.NodeIDs) (postponed string, err error) {
	key := make([]byte, keySize)
	rand.Read(key) // never fails
	id := rand.Text()
	defer r.step(ctx, cluster.NodeIDs{r.self}, keyStep{ID: id, Do: keyEnd}) // its delivery here orders it before the next offer
	if err := r.distribute(ctx, id, key, members); err != nil {
		return "", err
	}
	return r.switchKey(ctx, keyStep{ID: id, Sum: KeySum(key)}, members)
}

// distribute has all members store a key. After an error no member has the key, or each finds out
// that it was aborted.
func (r *keyRotation) distribute(ctx context.Context, id string, key []byte, members cluster.NodeIDs) error {
	kem, kdf, aead := keySuite()
	sealed := map[cluster.NodeID][]byte{}
	offers, err := r.step(ctx, members, keyStep{ID: id, Do: keyOffer, Members: members, Online: true})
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
		r.broadcastAside(ctx, aside{KeyStep: &keyStep{ID: id, Do: keyDrop, Sum: KeySum(key)}})
		return fmt.Errorf("nothing was changed: %w", err)
	}
	return nil
}

func (r *keyRotation) nameOf(ctx context.Context, id cluster.NodeID) string {
	name := "node " + id.String()
	r.query(ctx, func() { name = r.conf().NodeName(id) })
	return name
}

// step has all members do something, and collects their answers. The error is
// the first problem; a node that has gone or does not answer in time is one.
func (r *keyRotation) step(ctx context.Context, members cluster.NodeIDs, s keyStep) (answers []keyAnswer, err error) {
	w := &keyWait{s.ID, s.Do, members, make(chan keyAnswer, 4*len(members))}
	if !r.query(ctx, func() { r.wait = w }) {
		return nil, errStopping
	}
	r.broadcastAside(ctx, aside{KeyStep: &s})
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
