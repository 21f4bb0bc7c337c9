package replica

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// Versions is a range of protocol versions that a release speaks: how members
// encode events and state, and what they decide from them.
type Versions struct{ Oldest, Newest int }

// Spoken is what this release speaks.
func Spoken() Versions { return Versions{rgmanager.OldestProtocol, rgmanager.NewestProtocol} }

func (v Versions) String() string {
	if v.Oldest == v.Newest {
		return strconv.Itoa(v.Newest)
	}
	return fmt.Sprintf("%d-%d", v.Oldest, v.Newest)
}

// ParseVersions undoes String.
func ParseVersions(text string) (v Versions, err error) {
	oldest, newest, isRange := strings.Cut(text, "-")
	if v.Oldest, err = strconv.Atoi(oldest); err != nil || !isRange {
		v.Newest = v.Oldest
		return v, err
	}
	v.Newest, err = strconv.Atoi(newest)
	return v, err
}

// Has reports whether a release that speaks v speaks a version.
func (v Versions) Has(version int) bool { return v.Oldest <= version && version <= v.Newest }

// Meets reports whether releases that speak v and w work side by side.
func (v Versions) Meets(w Versions) bool { return v.Oldest <= w.Newest && w.Oldest <= v.Newest }

// Later is an event that came with a protocol version which is not the oldest
// that this release speaks, or has a field that did.
type Later interface {
	rgmanager.Event
	Since() int // that version
}

// since is the version that a member must speak to be told of an event; 0: all do.
func since(ev rgmanager.Event) int {
	if later, ok := ev.(Later); ok {
		return later.Since()
	}
	return 0
}

// Common are the versions that all members speak; zero: there are none yet. It
// changes only with the view, at the same place in the order for all.
func (r *Replica) Common() (common Versions) {
	for _, id := range r.view.Members {
		v, known := r.spoken[id]
		switch {
		case !known:
		case common == Versions{}:
			common = v
		default:
			common = Versions{max(common.Oldest, v.Oldest), min(common.Newest, v.Newest)}
		}
	}
	return common
}

// Protocol is the version that the cluster speaks: the newest one of its lowest
// member.
func (r *Replica) Protocol() int { return r.Common().Newest }

// ErrNotYet says that a member is of a release that does not know an event: no
// member takes it.
var ErrNotYet = errors.New("not available until all nodes are upgraded")

// Event is ev as a message to all members. The error is or wraps ErrNotYet, or it
// says why ev cannot be encoded.
func (r *Replica) Event(ev rgmanager.Event) (Message, error) {
	m := Message{Since: since(ev)}
	if m.Since > r.Protocol() {
		return m, ErrNotYet
	}
	var err error
	m.Event, err = rgmanager.EncodeEvent(ev)
	return m, err
}

// ReleaseError says that this node's release does not work beside that of the other
// members, which continue without it. A running cluster never counted it among its
// members, and does not fence it; a cluster that forms fences it, as it fences each node
// that does not join.
type ReleaseError struct{ Here, There int } // protocol versions

func (e *ReleaseError) Error() string {
	if e.There == 0 {
		return "the cluster runs release 0.1, which does not support rolling upgrades and may fence this node: upgrade all nodes at once"
	}
	return fmt.Sprintf("incompatible cluster protocol version (the cluster uses %d, this node %d); %s", e.There, e.Here, upgradeAdvice(min(e.Here, e.There)))
}

// upgradePaths maps the newest protocol version of a release that cannot share a cluster with
// this one to the steps of a rolling upgrade.
var upgradePaths = map[int]string{
	9:  "from release 0.2 goes through 0.3 and 0.4: upgrade all nodes to 0.3 first",
	10: "from release 0.3 goes through 0.4: upgrade all nodes to 0.4 first",
}

// upgradeAdvice is the remedy for releases that cannot share a cluster. older is the newest
// version that the older release speaks.
func upgradeAdvice(older int) string {
	if path, known := upgradePaths[older]; known {
		return "a rolling upgrade " + path + ", or upgrade all nodes at the same time"
	}
	return "upgrade one release at a time, or upgrade all nodes at the same time"
}

// oldestRelease returns the newest version that the member with the oldest release speaks.
func (v *viewChange) oldestRelease() int {
	oldest := math.MaxInt
	for _, h := range v.hellos {
		oldest = min(oldest, h.versions().Newest)
	}
	return oldest
}

// warnExcluded logs why members were left out. An older release cannot know the remedy itself.
func (r *Replica) warnExcluded(v *viewChange, party compatibleSet) {
	for _, id := range slices.Sorted(maps.Keys(v.hellos)) {
		if spoken := v.hellos[id].versions(); !party.members.Has(id) {
			r.warn("node %d cannot join: it supports protocol version %s, and the cluster uses %d; %s",
				id, spoken, party.version, upgradeAdvice(min(spoken.Newest, party.version)))
		}
	}
}

// compatibleSet is a set of members that can speak one version of the protocol.
type compatibleSet struct {
	version int
	members cluster.NodeIDs
	live    int   // votes of those that are in a running cluster
	votes   int   // of all
	most    Claim // the greatest of theirs
}

// compatible returns the members that continue: the set that has the running cluster or,
// when a cluster forms, most votes; of equals the one with the greatest claim. A set with
// a quorum has a member of the latest quorum in it, so nothing acknowledged is lost;
// without one nothing is begun.
func (v *viewChange) compatible(members cluster.NodeIDs) compatibleSet {
	var best compatibleSet
	for _, id := range members {
		h, ok := v.hellos[id]
		if !ok {
			continue
		}
		p := compatibleSet{version: h.versions().Newest}
		for _, id := range members {
			h, ok := v.hellos[id]
			if !ok || !h.versions().Has(p.version) {
				continue
			}
			claim, votes := h.claim(id), cmp.Or(h.Votes, 1)
			p.members, p.votes = append(p.members, id), p.votes+votes
			if claim.Live {
				p.live += votes
			}
			if p.most.Node == 0 || claim.Compare(p.most) > 0 {
				p.most = claim
			}
		}
		if best.members == nil || p.compare(best) > 0 {
			best = p
		}
	}
	return best
}

// mustWait reports whether a cluster is forming of releases that do not work side by
// side, and the set that would continue has no quorum by itself. Then all wait for the
// next view. Otherwise the cmands that are left out would end for good, and too few
// nodes would remain for a quorum.
func (v *viewChange) mustWait(p compatibleSet, codec *Codec) bool {
	if len(p.members) == len(v.hellos) {
		return false
	}
	var all cluster.NodeIDs
	for id, h := range v.hellos {
		if all = all.With(id); !h.Blank {
			return false
		}
	}
	c := codec.Conf(v.hellos[p.most.Node].Config)
	return c != nil && !c.Quorate(p.members, c.Expected(all))
}

// compare is positive when p continues rather than q.
func (p compatibleSet) compare(q compatibleSet) int {
	return cmp.Or(cmp.Compare(p.live, q.live), cmp.Compare(p.votes, q.votes), p.most.Compare(q.most), cmp.Compare(p.version, q.version))
}

// setProtocol notes which versions the members that continue speak, and warns when the
// cluster speaks less than this release could.
func (r *Replica) setProtocol(hellos map[cluster.NodeID]hello) {
	before := r.Protocol()
	r.spoken = map[cluster.NodeID]Versions{}
	for id, h := range hellos {
		r.spoken[id] = h.versions()
	}
	now := r.Protocol()
	if now == before || now >= r.self.versions().Newest {
		return
	}
	var behind cluster.NodeIDs
	for id, spoken := range r.spoken {
		if spoken.Newest == now {
			behind = behind.With(id)
		}
	}
	r.warn("the cluster uses protocol version %d until nodes %v are upgraded; this release supports version %d", now, behind, r.self.versions().Newest)
}
