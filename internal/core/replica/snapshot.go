package replica

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// Job is work on a copy of the manager's state that would take too long on the event loop.
type Job struct {
	Name string                 // "snapshot", "restore" or "hash"
	Do   func() rgmanager.Event // returns the argument for Replica.Finished, which is never multicast
}

// Results of a Job.
type (
	// encoded is a snapshot message that is ready to be sent.
	encoded struct {
		rgmanager.Event
		key  string
		data []byte
		err  error
	}
	// restored is a manager that was decoded from a snapshot.
	restored struct {
		rgmanager.Event
		from    snapshot
		manager *rgmanager.Manager
		err     error
	}
	// hashed is the hash of a manager's state, which the members compare to detect divergence (an audit).
	hashed struct {
		rgmanager.Event
		of    *rgmanager.Manager
		audit audit
	}
)

func (r *Replica) begin(name string, do func() rgmanager.Event) {
	r.out.Jobs = append(r.out.Jobs, Job{Name: name, Do: do})
}

// snapshot copies the manager's state and starts a job that encodes the message. Replica.Finished sends the
// encoded message.
func (r *Replica) snapshot(key string) {
	state, err := r.manager.Snapshot()
	if err != nil {
		r.out.Fatal = err
		return
	}
	s := &snapshot{Key: key, State: state, Awaiting: maps.Clone(r.recovering), Chain: slices.Clone(r.digest[:]), Applied: r.applied}
	for id := range r.recovering {
		s.Behind = s.Behind.With(id)
	}
	r.making = append(r.making, key)
	r.begin("snapshot", func() rgmanager.Event {
		end := encoded{key: key}
		end.data, end.err = json.Marshal(Message{Snapshot: s})
		return end
	})
}

// Finished processes the result of a Job.
func (r *Replica) Finished(ev rgmanager.Event) Output {
	r.out = Output{}
	switch end := ev.(type) {
	case encoded:
		switch {
		case !slices.Contains(r.making, end.key):
			// No member waits for this snapshot any more.
		case end.err != nil:
			r.out.Fatal = end.err
		default:
			r.out.Encoded = end.data
		}
	case restored:
		r.install(end)
	case hashed:
		if r.manager == end.of {
			r.audited = end.audit
		}
	}
	return r.output()
}

// install adopts a manager that was decoded from a snapshot, and replays what corosync has delivered since
// the snapshot was taken.
func (r *Replica) install(end restored) {
	r.reading = false
	if end.err != nil {
		r.out.Fatal = end.err
		return
	}
	r.status, r.manager, r.applied, r.recovering = Normal, end.manager, end.from.Applied, end.from.Awaiting
	if r.recovering == nil {
		r.recovering = map[cluster.NodeID]string{}
		for _, id := range end.from.Behind {
			r.recovering[id] = end.from.Key
		}
	}
	r.audited, r.out.Loaded = audit{}, true
	copy(r.digest[:], end.from.Chain)
	r.adopt(r.manager.Config)
	r.out.Actions = append(r.out.Actions, r.manager.Resume(r.local)...)
	backlog := r.backlog
	r.backlog = nil
	for _, d := range backlog {
		r.handle(d)
	}
}

// snapshotKey reports whether a message is a snapshot, and returns its key, which identifies the view change
// or resync request that it answers. It reads only the start of the message, which may be large.
func snapshotKey(data []byte) (key string, ok bool) {
	rest, ok := bytes.CutPrefix(data, []byte(`{"Snapshot":{"Key":`))
	if !ok {
		return "", false
	}
	end := bytes.Index(rest, []byte(`,"State":"`))
	if end < 0 || json.Unmarshal(rest[:end], &key) != nil {
		return "", false
	}
	return key, true
}

// restore decodes a snapshot message that this node awaits.
func restore(data []byte) rgmanager.Event {
	var msg Message
	var end restored
	if end.err = json.Unmarshal(data, &msg); end.err == nil && msg.Snapshot == nil {
		end.err = fmt.Errorf("the snapshot is empty")
	}
	if end.err == nil {
		end.manager, end.err = rgmanager.Restore(msg.Snapshot.State)
	}
	if msg.Snapshot != nil {
		end.from = *msg.Snapshot
		end.from.State = nil
	}
	return end
}
