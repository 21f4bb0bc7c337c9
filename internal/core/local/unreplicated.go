package local

import (
	"encoding/json"
	"time"

	"fangnetz/internal/core/replica"
	"fangnetz/internal/model/cluster"
)

// Unreplicated hands the daemon a received message that changes no replicated state.
type Unreplicated struct {
	From cluster.NodeID
	Data []byte // JSON, which the daemon decodes
}

// syncQuestion asks node On to multicast the changes that were made to a VM in its libvirt, and then to answer
// (clusvcadm --sync). It is the only aside that Core handles. Package daemon sends it and reads the answer, so
// both packages must agree on the JSON.
type syncQuestion struct {
	ID      string
	On      cluster.NodeID
	Service string
}

// syncAnswer is the answer to a syncQuestion.
type syncAnswer struct {
	ID      string
	Problem string `json:",omitempty"`
}

// SendUnreplicated multicasts an aside, given as JSON. Like an event, it is held back while cluster.conf or the
// epoch is being written to disk (Persist), so it cannot overtake this node's earlier events.
func (c *Core) SendUnreplicated(now time.Time, data []byte) []Effect {
	c.begin(now)
	c.sendUnreplicated(data)
	return c.end()
}

func (c *Core) sendUnreplicated(data []byte) {
	if message, err := json.Marshal(replica.Message{Unreplicated: data}); err == nil {
		c.emit(Send{Data: message, event: true})
	}
}

// passOn emits the migration progress and the asides that the replica has received. It answers a
// syncQuestion itself, and drops progress that it cannot decode because a later release has sent it.
func (c *Core) passOn(out replica.Output) {
	if out.Progress != nil {
		var m cluster.Migration
		if json.Unmarshal(out.Progress, &m) == nil {
			c.emit(Progress{m})
		}
	}
	for _, a := range out.Unreplicated {
		var what struct{ Sync *syncQuestion }
		_ = json.Unmarshal(a.Data, &what) // the daemon decides what to do with an unreadable aside
		if q := what.Sync; q == nil {
			c.emit(Unreplicated{a.From, a.Data})
		} else if q.On == c.local {
			c.answerSync(*q)
		}
	}
}

// answerSync serves clusvcadm --sync: it rereads a VM's state from libvirt, multicasts any change, and then
// answers. The answer is sent like an event, so that it cannot overtake the change.
func (c *Core) answerSync(q syncQuestion) {
	c.touch(q.Service).thorough = true
	c.afterRefresh([]string{q.Service}, func(failed map[string]error) {
		a := syncAnswer{ID: q.ID}
		if _, ok := c.recordRole(q.Service); !ok {
			a.Problem = "the cluster membership is changing; try again"
		} else if err := failed[q.Service]; err != nil {
			a.Problem = c.Conf().Secrets.Redact(err.Error())
		}
		// Package daemon expects every answer under the JSON key Rehearsed. Encoding strings cannot fail.
		data, _ := json.Marshal(struct{ Rehearsed syncAnswer }{a})
		c.sendUnreplicated(data)
	})
}
