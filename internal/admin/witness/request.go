// Package witness chooses, proves and creates the witness of a cluster. ccs runs [Hosts], which sends each [Request]
// to a ccs process on one of the hosts.
package witness

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/wait"
)

// Op is what a Request asks for.
type Op string

// The operations. Survey and Inspect change nothing.
const (
	Survey   Op = "survey"   // list the mounts that may be shared
	Inspect  Op = "inspect"  // check that Path may hold a witness
	Exchange Op = "exchange" // check that the probe holds Expect, and then write Write to it
	Tidy     Op = "tidy"     // remove the probe
	Create   Op = "create"
	Verify   Op = "verify" // check that the witness can be read
	Remove   Op = "remove"
)

// Request is one step on one host.
type Request struct {
	Op    Op
	Path  string
	Owner Owner
	Uses  conf.StorageUses

	// Scratch is a temporary file that holds the probe. If it is empty, the probe is a spare block of Path.
	Scratch       string
	Expect, Write string
}

// Reply is the result of a Request.
type Reply struct {
	Problem string
	HasData bool        // qualifies Problem: nothing on the host uses the device, but it has data
	Mounts  []Candidate // for Survey
	Place   Place       // for Inspect
}

// Owner identifies the cluster whose witness may be overwritten.
type Owner struct {
	Cluster string
	Nodes   []string
	// Configured is set if the cluster's cluster.conf names the path. Any quorum disk there then is its own,
	// unless the label names another cluster.
	Configured bool
}

const labelPrefix = "witness of "

// Label returns the label of the witness. It includes the nodes, because two clusters may have one name.
func (o Owner) Label() string {
	nodes := strings.ToLower(strings.Join(o.Nodes, " "))
	sum := sha256.Sum256([]byte(strings.Join(slices.Sorted(strings.FieldsSeq(nodes)), " ")))
	return fmt.Sprintf("%s%s %x", labelPrefix, o.Cluster, sum[:4])
}

func (o Owner) owns(label string) bool {
	ofAnother := strings.HasPrefix(label, labelPrefix) && !strings.HasPrefix(label, labelPrefix+o.Cluster+" ")
	return label == o.Label() || o.Configured && !ofAnother
}

// created reports whether ccs has written a label for this cluster. Nodes may have joined or left since.
func (o Owner) created(label string) bool {
	return label == o.Label() || o.Configured && strings.HasPrefix(label, labelPrefix+o.Cluster+" ")
}

// fileName returns the name of the witness in a directory.
func (o Owner) fileName() string {
	return "fangnetz-" + strings.ReplaceAll(o.Cluster, "/", "_") + ".witness"
}

// Names reports whether a place, which may be a directory, means the witness at path.
func (o Owner) Names(place, path string) bool {
	return filepath.Clean(place) == path || filepath.Join(place, o.fileName()) == path
}

// Host executes requests on this host.
type Host struct {
	Root string // prefix of /proc, /sys, /etc and /run; only tests set it
}

// requestTime limits a request, because storage can hang.
const requestTime = 40 * time.Second

// Do executes a request.
func (h Host) Do(ctx context.Context, r Request) Reply {
	ctx, cancel := context.WithTimeoutCause(ctx, requestTime, fmt.Errorf("%s did not respond within %v", r.Path, requestTime))
	defer cancel()
	reply, err := wait.Call(ctx, func(ctx context.Context) (reply Reply, err error) {
		switch r.Op {
		case Survey:
			reply.Mounts, err = h.survey()
		case Inspect:
			reply.Place, err = h.inspect(ctx, r)
		case Exchange:
			err = exchange(r)
		case Tidy:
			err = tidy(r)
		case Create:
			err = h.create(ctx, r)
		case Verify:
			err = verify(r)
		case Remove:
			err = remove(ctx, r)
		default:
			err = errors.New("unknown request; install the same release on all hosts")
		}
		return reply, err
	})
	if err != nil {
		reply.Problem, reply.HasData = err.Error(), errors.Is(err, errHasData)
	}
	return reply
}
