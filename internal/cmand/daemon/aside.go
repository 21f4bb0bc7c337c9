package daemon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/core/local"
	"fangnetz/internal/core/replica"
	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/cluster"
)

// aside is what daemons tell each other and no manager hears. A daemon that joins later
// does not hear it either.
type aside struct {
	Removal  *removal          `json:",omitempty"`
	Rehearse *rehearseQuestion `json:",omitempty"`          // have all fence devices tell their state
	Examine  *question         `json:",omitempty"`          // look for what is wrong with yourself
	Check    *checkQuestion    `json:",omitempty"`          // check VMs now
	Abort    *abort            `json:",omitempty"`          // give a migration up
	Sync     *recordSync       `json:",omitempty"`          // multicast your changes to a VM
	Observe  *observation      `json:",omitempty"`          // measure your load, or take a screenshot
	Answer   *answer           `json:"Rehearsed,omitempty"` // to each of these
	KeyStep  *keyStep          `json:",omitempty"`
	KeyDone  *keyDone          `json:",omitempty"`
	KeyLeft  *keyLeft          `json:",omitempty"`
	KeyFound *keyFound         `json:",omitempty"`
	PowerOff *powerOff         `json:",omitempty"`
}

// removal says that the sender is about to leave, and that its votes are to be
// expected no more.
type removal struct{ Votes int }

// question asks one member for something that takes its time.
type question struct {
	ID   string
	On   cluster.NodeID
	Time time.Duration // that it has
}

// answer is a member's to a question.
type answer struct {
	ID      string
	Runs    []wire.FenceRun      `json:",omitempty"` // to Rehearse
	Found   *cluster.Examination `json:",omitempty"` // to Examine
	Ready   *readiness.Report    `json:",omitempty"` // to Check
	Usage   *cluster.Usage       `json:",omitempty"` // to Observe
	Image   []byte               `json:",omitempty"` // to Observe
	Problem string               `json:",omitempty"` // why there is nothing
}

// awaited is a question that waits for its answer.
type awaited struct {
	on     cluster.NodeID
	answer chan answer // holds one
}

// broadcastAside multicasts an aside.
func (l *link) broadcastAside(ctx context.Context, a aside) {
	l.broadcast(ctx, a, func(data []byte) replica.Message { return replica.Message{Aside: data} })
}

// broadcastProgress multicasts how far a migration has come.
func (l *link) broadcastProgress(ctx context.Context, m cluster.Migration) {
	l.broadcast(ctx, m, func(data []byte) replica.Message { return replica.Message{Progress: data} })
}

func (l *link) broadcast(ctx context.Context, what any, message func(data []byte) replica.Message) {
	data, err := json.Marshal(what)
	if err == nil {
		data, err = json.Marshal(message(data))
	}
	if err != nil {
		l.log.Error("cannot encode a message", "err", err)
		return
	}
	l.send(ctx, data)
}

// answerTime is what an answer may take beyond the time that its question gives.
const answerTime = 15 * time.Second

// errLate says that a question has found no answer in time.
var errLate = errors.New("the node did not answer in time")

// heard takes an aside. The loop's alone.
func (d *Daemon) heard(ctx context.Context, a local.Aside) {
	what := &aside{}
	if json.Unmarshal(a.Data, what) != nil {
		return // a later release has sent it
	}
	if r := what.Removal; r != nil {
		d.voting.leaving[a.From] = &departing{votes: r.Votes, known: d.core.View().Members}
	}
	if q := what.Rehearse; q != nil && q.On == d.self {
		d.wg.Go(func() { d.rehearseFor(ctx, *q) })
	}
	if q := what.Examine; q != nil && q.On == d.self {
		d.wg.Go(func() { d.examineFor(ctx, *q) })
	}
	if q := what.Check; q != nil && q.On == d.self {
		d.wg.Go(func() { d.answerCheck(ctx, *q) })
	}
	if q := what.Observe; q != nil && q.On == d.self {
		d.wg.Go(func() { d.answerObservation(ctx, *q) })
	}
	if q := what.Abort; q != nil && q.On == d.self {
		end := answer{ID: q.ID, Problem: d.abortHere(q.Service, q.By)}
		d.wg.Go(func() { d.broadcastAside(ctx, aside{Answer: &end}) })
	}
	if r := what.Answer; r != nil {
		if q, ok := d.asked[r.ID]; ok && q.on == a.From {
			q.answer <- *r
			delete(d.asked, r.ID)
		}
	}
	if p := what.PowerOff; p != nil {
		d.recordPowerOff(a.From, *p)
	}
	d.heardOfKey(ctx, a.From, what)
}

// viewed follows up a view. The loop's alone.
func (d *Daemon) viewed(ctx context.Context, v cluster.View) {
	for id, q := range d.asked {
		if !v.Members.Has(q.on) {
			q.answer <- answer{Problem: "the node left the cluster"}
			delete(d.asked, id)
		}
	}
	d.departed(ctx, v)
	d.keyViewed(v)
	d.monitor.YieldFenceDevices()
}

// askMember has another member answer a question, which put makes an aside of. It
// ends in time.
func (l *link) askMember(ctx context.Context, on cluster.NodeID, limit time.Duration, put func(*question) aside) answer {
	a := awaited{on, make(chan answer, 1)}
	key := ""
	if !l.query(ctx, func() {
		l.lastID++
		key = fmt.Sprintf("%s-%d", l.boot, l.lastID)
		l.asked[key] = a
	}) {
		return answer{Problem: errStopping.Error()}
	}
	defer l.query(context.WithoutCancel(ctx), func() { delete(l.asked, key) })
	what := put(&question{ID: key, On: on, Time: limit})
	l.broadcastAside(ctx, what)
	late := time.NewTimer(limit + answerTime)
	defer late.Stop()
	select {
	case r := <-a.answer:
		return r
	case <-late.C:
		return answer{Problem: errLate.Error()}
	case <-l.stopped:
		return answer{Problem: errStopping.Error()}
	case <-ctx.Done():
		return answer{Problem: context.Cause(ctx).Error()}
	}
}
