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

// Pair is the two hosts that get a witness.
type Pair struct {
	Owner Owner // it has exactly two nodes
	Uses  conf.StorageUses
	// Ask executes a request on a node.
	Ask func(ctx context.Context, node string, r Request) Reply
}

// Choice is a place that both hosts have been shown to share.
type Choice struct {
	Path     string
	Kind     string // such as "a block device" or "a file on nfs4"
	Exists   bool   // it already is the cluster's witness
	Warnings []string

	untested string // the type of the file system, if that is untested
	server   string // the node that serves the file system; empty if neither does
}

func (p Pair) do(ctx context.Context, node string, r Request) (Reply, error) {
	r.Owner, r.Uses = p.Owner, p.Uses
	reply := p.Ask(ctx, node, r)
	if reply.Problem != "" {
		return reply, fmt.Errorf("%s: %s", node, reply.Problem)
	}
	return reply, nil
}

// onBoth sends a request to both nodes, one after the other, because a device can be opened exclusively only once
// on hosts with a common kernel. The advice to erase a device is given only if neither node objects otherwise.
func (p Pair) onBoth(ctx context.Context, r Request) (replies [2]Reply, hasData error) {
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
func (p Pair) Check(ctx context.Context, path string) (Choice, error) {
	place := filepath.Clean(path)
	if strings.HasSuffix(path, "/") { // it must be a directory
		place = filepath.Join(place, p.Owner.fileName())
	}
	replies, err := p.onBoth(ctx, Request{Op: Inspect, Path: place})
	if err != nil {
		return Choice{}, err
	}
	a, b := replies[0].Place, replies[1].Place
	if a.Path != b.Path || a.Device != b.Device || a.Exists != b.Exists {
		return Choice{}, fmt.Errorf("%s is not the same on %s", path, strings.Join(p.Owner.Nodes, " and "))
	}
	c := Choice{Path: a.Path, Kind: "a block device", Exists: a.Exists}
	for i, node := range p.Owner.Nodes {
		own, other := replies[i].Place, replies[1-i].Place
		for _, text := range own.Warnings {
			c.Warnings = append(c.Warnings, node+": "+text)
		}
		if own.Untested {
			c.untested = own.Type
		}
		if own.Serves || !own.Remote && other.Remote {
			c.server = node
			c.Warnings = append(c.Warnings, fmt.Sprintf("%s serves the witness itself, so its failure also costs the other node its quorum", node))
		}
		if !own.Device && (own.Remote || !other.Remote) {
			c.Kind = "a file on " + own.Type
		}
	}
	return c, p.prove(ctx, a)
}

// prove has each host read, by direct I/O, a random text that the other has written.
func (p Pair) prove(ctx context.Context, place Place) (err error) {
	probe := Request{Op: Tidy, Path: place.Path}
	if !place.Device && !place.Exists {
		probe.Scratch = scratchBeside(place.Path)
	}
	defer func() {
		// Both hosts tidy up, because a faulty share may have given each its own copy.
		for _, node := range p.Owner.Nodes {
			if _, failed := p.do(context.WithoutCancel(ctx), node, probe); err == nil {
				err = failed
			}
		}
	}()
	step := probe
	step.Op = Exchange
	for i, text := range []string{rand.Text(), rand.Text(), ""} {
		step.Expect, step.Write = step.Write, text
		if _, err := p.do(ctx, p.Owner.Nodes[i%2], step); err != nil {
			return fmt.Errorf("the hosts cannot share %s: %w", place.Path, err)
		}
	}
	return nil
}

// Find returns the best mount that passes Check. If there is none, the Choice is empty, and `rejected` has the reasons.
func (p Pair) Find(ctx context.Context) (_ Choice, rejected []string, err error) {
	replies, err := p.onBoth(ctx, Request{Op: Survey, Path: "the list of mounts"})
	if err != nil {
		return Choice{}, nil, err
	}
	var common []Candidate
	for _, c := range replies[0].Mounts {
		if i := slices.IndexFunc(replies[1].Mounts, func(d Candidate) bool { return d.Point == c.Point && d.Origin == c.Origin }); i >= 0 {
			c.HasImages = c.HasImages || replies[1].Mounts[i].HasImages
			common = append(common, c)
		}
	}
	for i, reply := range replies {
		for _, c := range reply.Mounts {
			if c.Origin == "" && !slices.ContainsFunc(common, func(d Candidate) bool { return d.Point == c.Point }) {
				rejected = append(rejected, fmt.Sprintf("only %s mounts %s from a server", p.Owner.Nodes[i], c.Point))
			}
		}
	}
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

// Create formats the witness, and checks that both hosts can read it. After a failure, it removes a new witness.
func (p Pair) Create(ctx context.Context, c Choice) error {
	_, err := p.do(ctx, p.Owner.Nodes[0], Request{Op: Create, Path: c.Path})
	if err == nil {
		if _, err = p.do(ctx, p.Owner.Nodes[1], Request{Op: Verify, Path: c.Path}); err != nil && !c.Exists {
			err = errors.Join(err, p.Remove(ctx, c.Path))
		}
	}
	if err != nil {
		return fmt.Errorf("cannot create the witness %s: %w", c.Path, err)
	}
	return nil
}

// Verify returns an error unless both hosts can read the witness.
func (p Pair) Verify(ctx context.Context, path string) error {
	_, err := p.onBoth(ctx, Request{Op: Verify, Path: path})
	return err
}

// Remove deletes a witness that Create has made, once no node writes to it.
func (p Pair) Remove(ctx context.Context, path string) error {
	_, err := p.do(ctx, p.Owner.Nodes[0], Request{Op: Remove, Path: path})
	return err
}
