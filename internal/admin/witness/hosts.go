package witness

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"fangnetz/internal/model/conf"
)

// Hosts are the two or more hosts that get a witness.
type Hosts struct {
	Owner Owner
	Uses  conf.StorageUses
	// Ask executes a request on a node.
	Ask func(ctx context.Context, node string, r Request) Reply
}

// Choice is a place that all hosts have been shown to share.
type Choice struct {
	Path     string
	Kind     string // such as "a block device" or "a file on nfs4"
	Exists   bool   // it already is the cluster's witness
	Warnings []string

	untested string // the type of the file system, if that is untested
	server   string // the node that serves the file system; empty if none does
}

func (p Hosts) do(ctx context.Context, node string, r Request) (Reply, error) {
	r.Owner, r.Uses = p.Owner, p.Uses
	reply := p.Ask(ctx, node, r)
	if reply.Problem != "" {
		return reply, fmt.Errorf("%s: %s", node, reply.Problem)
	}
	return reply, nil
}

// onAll sends a request to all nodes, one after the other, because a device can be opened exclusively only once
// on hosts with a common kernel. The advice to erase a device is given only if no node objects otherwise.
func (p Hosts) onAll(ctx context.Context, r Request) (replies []Reply, hasData error) {
	replies = make([]Reply, len(p.Owner.Nodes))
	for i, node := range p.Owner.Nodes {
		var err error
		if replies[i], err = p.do(ctx, node, r); err != nil && !replies[i].HasData {
			return replies, err
		}
		hasData = cmp.Or(hasData, err)
	}
	return replies, hasData
}

// CheckPath returns an error unless cluster.conf can name the path.
func CheckPath(path string) error {
	if !filepath.IsAbs(path) || !conf.ValidValue(path) || strings.ContainsAny(path, "\t\r\n") || path != strings.TrimSpace(path) {
		return fmt.Errorf("%q is not a valid place for the witness; name the absolute path of a directory, a new file or a block device, or none", path)
	}
	return nil
}

// Check proves that a file, directory or block device can hold the witness. It leaves nothing behind.
func (p Hosts) Check(ctx context.Context, path string) (Choice, error) {
	place := filepath.Clean(path)
	if strings.HasSuffix(path, "/") { // it must be a directory
		place = filepath.Join(place, p.Owner.fileName())
	}
	replies, err := p.onAll(ctx, Request{Op: Inspect, Path: place})
	if err != nil {
		return Choice{}, err
	}
	a := replies[0].Place
	c := Choice{Path: a.Path, Kind: "a block device", Exists: a.Exists}
	remote := slices.ContainsFunc(replies, func(r Reply) bool { return r.Place.Remote })
	for i, node := range p.Owner.Nodes {
		own := replies[i].Place
		if own.Path != a.Path || own.Device != a.Device || own.Exists != a.Exists {
			return Choice{}, fmt.Errorf("%s is not the same on %s and %s", path, p.Owner.Nodes[0], node)
		}
		for _, text := range own.Warnings {
			c.Warnings = append(c.Warnings, node+": "+text)
		}
		if own.Untested {
			c.untested = own.Type
		}
		if own.Serves || !own.Remote && remote {
			c.server = node
			c.Warnings = append(c.Warnings, node+" serves the witness itself, so its failure also costs "+p.loss())
		}
		if !own.Device && (own.Remote || !remote) {
			c.Kind = "a file on " + own.Type
		}
	}
	return c, p.prove(ctx, a)
}

// loss says what the other nodes lose with the witness.
func (p Hosts) loss() string {
	if len(p.Owner.Nodes) == 2 {
		return "the other node its quorum"
	}
	return "the other nodes the witness"
}

// prove has each host read, by direct I/O, a random text that the previous one has written.
func (p Hosts) prove(ctx context.Context, place Place) (err error) {
	probe := Request{Op: Tidy, Path: place.Path}
	if !place.Device && !place.Exists {
		probe.Scratch = scratchBeside(place.Path)
	}
	defer func() {
		// All hosts tidy up, because a faulty share may have given each its own copy.
		for _, node := range p.Owner.Nodes {
			if _, failed := p.do(context.WithoutCancel(ctx), node, probe); err == nil {
				err = failed
			}
		}
	}()
	step := probe
	step.Op = Exchange
	for i := range len(p.Owner.Nodes) + 1 {
		step.Expect, step.Write = step.Write, ""
		if i < len(p.Owner.Nodes) {
			step.Write = rand.Text()
		}
		if _, err := p.do(ctx, p.Owner.Nodes[i%len(p.Owner.Nodes)], step); err != nil {
			return fmt.Errorf("the hosts cannot share %s: %w", place.Path, err)
		}
	}
	return nil
}

// Find returns the best mount that passes Check. If there is none, the Choice is empty, and `rejected` has the reasons.
func (p Hosts) Find(ctx context.Context) (_ Choice, rejected []string, err error) {
	replies, err := p.onAll(ctx, Request{Op: Survey, Path: "the list of mounts"})
	if err != nil {
		return Choice{}, nil, err
	}
	common := slices.Clone(replies[0].Mounts)
	for _, reply := range replies[1:] {
		common = alsoIn(common, reply.Mounts)
	}
	rejected = p.partlyMounted(replies, common)
	// A witness should fail together with the guests' storage, and not by itself.
	rank := func(c Candidate) (rank int) {
		if !c.HasImages {
			rank += 2
		}
		if c.Origin != "" {
			rank++
		}
		return rank
	}
	slices.SortFunc(common, func(a, b Candidate) int { return cmp.Or(rank(a)-rank(b), cmp.Compare(a.Point, b.Point)) })
	for _, candidate := range common {
		c, err := p.Check(ctx, candidate.Point)
		switch {
		case ctx.Err() != nil:
			return Choice{}, nil, ctx.Err()
		case err == nil && c.untested != "":
			rejected = append(rejected, untested(candidate.Point, c.untested))
		case err == nil && c.server == "":
			return c, nil, nil
		case err == nil:
			rejected = append(rejected, fmt.Sprintf("%s serves %s itself", c.server, candidate.Point))
		case candidate.Origin == "" || candidate.HasImages: // other bind mounts are seldom meant to be shared
			rejected = append(rejected, err.Error())
		}
	}
	return Choice{}, rejected, nil
}

// alsoIn returns those of one host's mounts that another host has too.
func alsoIn(mounts, others []Candidate) (common []Candidate) {
	for _, c := range mounts {
		if i := slices.IndexFunc(others, func(d Candidate) bool { return d.Point == c.Point && d.Origin == c.Origin }); i >= 0 {
			c.HasImages = c.HasImages || others[i].HasImages
			common = append(common, c)
		}
	}
	return common
}

// partlyMounted describes the mounts from a server that some hosts lack.
func (p Hosts) partlyMounted(replies []Reply, common []Candidate) (reasons []string) {
	var points []string
	hosts := map[string][]string{}
	for i, reply := range replies {
		for _, c := range reply.Mounts {
			if c.Origin != "" || slices.ContainsFunc(common, func(d Candidate) bool { return d.Point == c.Point }) {
				continue
			}
			if hosts[c.Point] == nil {
				points = append(points, c.Point)
			}
			hosts[c.Point] = append(hosts[c.Point], p.Owner.Nodes[i])
		}
	}
	for _, point := range points {
		verb := "mounts"
		if len(hosts[point]) > 1 {
			verb = "mount"
		}
		reasons = append(reasons, fmt.Sprintf("only %s %s %s from a server", strings.Join(hosts[point], " and "), verb, point))
	}
	return reasons
}

// Create formats the witness, and checks that all hosts can read it. After a failure, it removes a new witness.
func (p Hosts) Create(ctx context.Context, c Choice) error {
	_, err := p.do(ctx, p.Owner.Nodes[0], Request{Op: Create, Path: c.Path})
	if err == nil {
		if err = p.Verify(ctx, c.Path); err != nil && !c.Exists {
			err = errors.Join(err, p.Remove(ctx, c.Path))
		}
	}
	if err != nil {
		return fmt.Errorf("cannot create the witness %s: %w", c.Path, err)
	}
	return nil
}

// Verify returns an error unless all hosts can read the witness.
func (p Hosts) Verify(ctx context.Context, path string) error {
	_, err := p.onAll(ctx, Request{Op: Verify, Path: path})
	return err
}

// Remove deletes a witness that Create has made, once no node writes to it.
func (p Hosts) Remove(ctx context.Context, path string) error {
	_, err := p.do(ctx, p.Owner.Nodes[0], Request{Op: Remove, Path: path})
	return err
}
