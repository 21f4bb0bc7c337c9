// Command replica is a replica of the previous release: it is built in that one's source.
// It reads lines of JSON, and answers each with a line: what it then knows.
package main

import (
	"encoding/json"
	"os"
	"time"

	"fangnetz/internal/core/replica"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// input begins a life of a node's cmand, or is a delivery for the present one.
type input struct {
	Begins   cluster.NodeID
	Config   string
	Delivery cluster.Delivery
	Now      time.Time
}

// answer is the machine's state if the input has led to events.
type answer struct {
	Applied uint64
	State   json.RawMessage `json:",omitempty"`
	Warn    []string
	Fatal   string
}

func main() {
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	var r *replica.Replica
	var local cluster.NodeID
	for {
		var next input
		if in.Decode(&next) != nil {
			return
		}
		var got answer
		if next.Begins != 0 {
			local = next.Begins
			r = replica.New(replica.Self{Member: rgmanager.Member{Node: local}}, next.Config, nil)
		} else {
			got = take(r, local, r.Deliver(next.Now, next.Delivery))
		}
		if out.Encode(got) != nil {
			return
		}
	}
}

// take does what the daemon would do at once.
func take(r *replica.Replica, local cluster.NodeID, out replica.Output) answer {
	got := answer{Applied: r.Applied(), Warn: out.Warn}
	if out.Fatal != nil {
		got.Fatal = out.Fatal.Error()
		return got
	}
	for _, a := range out.Actions {
		if a, ok := a.(rgmanager.Activate); ok && a.On == local {
			r.Activate(a.Text)
		}
	}
	changed := len(out.Events) > 0 || out.Loaded
	for _, job := range out.Jobs {
		more := take(r, local, r.Finished(job.Do()))
		got.Applied, got.Fatal, got.Warn = more.Applied, more.Fatal, append(got.Warn, more.Warn...)
		changed = changed || more.State != nil
	}
	if changed && r.Status() == replica.Normal {
		got.State, _ = r.Manager().Snapshot()
	}
	return got
}
