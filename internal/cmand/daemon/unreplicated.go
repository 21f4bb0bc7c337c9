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
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/host/fence"
	"fangnetz/internal/host/mirror"
	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/hardstop"
)

// unreplicated is a message between daemons that bypasses the replicated state machine. A daemon that joins later
// does not receive it.
type unreplicated struct {
	Removal      *removal             `json:",omitempty"`
	CheckDevices *deviceCheckQuestion `json:"Rehearse,omitempty"`  // asks for the status of fence devices
	Examine      *question            `json:",omitempty"`          // asks to run the checks of cmand doctor
	Audit        *auditQuestion       `json:",omitempty"`          // asks to test fence devices or migration paths
	Check        *checkQuestion       `json:",omitempty"`          // asks for a readiness check of VMs
	Abort        *abort               `json:",omitempty"`          // asks to abort a migration
	Sync         *recordSync          `json:",omitempty"`          // asks to multicast a VM's changes in libvirt (clusvcadm --sync); local.Core answers
	Observe      *observation         `json:",omitempty"`          // asks for the node's resource usage or for a VM screenshot
	Reboot       *question            `json:",omitempty"`          // asks what the node knows about its own reboot
	Addresses    *vmQuestion          `json:",omitempty"`          // asks for the IP addresses of a VM
	Persist      *vmQuestion          `json:",omitempty"`          // release 0.12 asks to define a transient VM in libvirt, before it is released
	MoveDisk     *moveQuestion        `json:",omitempty"`          // asks the owner to begin a disk move
	DiskTarget   *targetQuestion      `json:",omitempty"`          // asks what is at the target of a disk move
	Replacement  *replacementQuestion `json:",omitempty"`          // asks whether the devices of a service have been replaced
	HostUses     *usesQuestion        `json:",omitempty"`          // asks how the host itself uses the disks of a VM
	Mirror       *mirrorQuestion      `json:",omitempty"`          // asks to change a DRBD replica
	Ping         *question            `json:",omitempty"`          // asks for an empty answer
	Answer       *answer              `json:"Rehearsed,omitempty"` // answers any of the questions above
	KeyStep      *keyStep             `json:",omitempty"`
	KeyDone      *keyDone             `json:",omitempty"`
	KeyLeft      *keyLeft             `json:",omitempty"`
	KeyFound     *keyFound            `json:",omitempty"`
	Login        *fence.Login         `json:",omitempty"`
	PowerOff     *powerOff            `json:",omitempty"`
	HardStops    []hardstop.Stop      `json:",omitempty"`
	Delivery     *deliveryStep        `json:",omitempty"`
}

// removal announces that the sender is leaving permanently, so that its votes should no longer be expected.
type removal struct{ Votes int }

// question is the common part of the requests to a single member. They are multicast, but only node On
// answers.
type question struct {
	ID   string
	On   cluster.NodeID
	Time time.Duration // how long the member may work on the question
}

// answer is a member's reply to a question.
type answer struct {
	ID        string
	Runs      []wire.FenceRun         `json:",omitempty"` // answers unreplicated.CheckDevices
	Found     *cluster.Examination    `json:",omitempty"` // answers unreplicated.Examine
	Audit     auditAnswer             `json:",omitzero"`  // answers unreplicated.Audit
	Ready     *readiness.Report       `json:",omitempty"` // answers unreplicated.Check
	Usage     *cluster.Usage          `json:",omitempty"` // answers unreplicated.Observe
	Image     []byte                  `json:",omitempty"` // answers unreplicated.Observe
	Reboot    *cluster.RebootFacts    `json:",omitempty"` // answers unreplicated.Reboot
	Addresses cluster.VMAddresses     `json:",omitempty"` // answers unreplicated.Addresses
	Running   bool                    `json:",omitempty"` // answers unreplicated.Persist
	Move      *wire.DiskMoveAnswer    `json:",omitempty"` // answers unreplicated.MoveDisk
	Devices   []rgmanager.Replacement `json:",omitempty"` // answers unreplicated.Replacement
	Uses      []cluster.DeviceUse     `json:",omitempty"` // answers unreplicated.HostUses
	Mirror    *mirror.Reply           `json:",omitempty"` // answers unreplicated.Mirror
	Sizes     map[string]seenSize     `json:",omitempty"` // answers unreplicated.Replacement
	HasData   bool                    `json:",omitempty"` // qualifies Problem: nothing uses the target of a disk move, but it has data
	Problem   string                  `json:",omitempty"` // why the request failed

	verdict wire.Verdict // answers unreplicated.Delivery; each member works it out itself
}

// awaited is a question that this node has sent and that is still unanswered.
type awaited struct {
	on     cluster.NodeID
	answer chan answer // has capacity 1
}

// broadcastUnreplicated multicasts an aside.
func (l *link) broadcastUnreplicated(ctx context.Context, a unreplicated) {
	l.broadcast(ctx, a, func(data []byte) replica.Message { return replica.Message{Unreplicated: data} })
}

// broadcastProgress multicasts the progress of a migration.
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

// answerTime is how long a node waits for an answer beyond the time limit of its question.
const answerTime = 15 * time.Second

// errLate means that a question was not answered in time.
var errLate = errors.New("the node did not answer in time")

// receiveUnreplicated decodes an aside and dispatches it to the component of the daemon that handles it. It runs on the
// event loop.
func (d *Daemon) receiveUnreplicated(ctx context.Context, a local.Unreplicated) {
	what := &unreplicated{}
	if json.Unmarshal(a.Data, what) != nil {
		return // the message comes from a later release
	}
	if r := what.Removal; r != nil {
		d.voting.leaving[a.From] = &departing{votes: r.Votes, known: d.core.View().Members}
	}
	if q := what.CheckDevices; q != nil && q.On == d.self {
		d.wg.Go(func() { d.checkDevicesFor(ctx, *q) })
	}
	if q := what.Examine; q != nil && q.On == d.self {
		d.wg.Go(func() { d.examineFor(ctx, *q) })
	}
	if q := what.Audit; q != nil && q.On == d.self {
		d.wg.Go(func() { d.answerAudit(ctx, *q) })
	}
	if q := what.Check; q != nil && q.On == d.self {
		d.wg.Go(func() { d.answerCheck(ctx, *q) })
	}
	if q := what.Observe; q != nil && q.On == d.self {
		d.wg.Go(func() { d.answerObservation(ctx, *q) })
	}
	if q := what.Addresses; q != nil && q.On == d.self {
		d.wg.Go(func() { d.answerAddresses(ctx, *q) })
	}
	if q := what.Persist; q != nil && q.On == d.self {
		d.wg.Go(func() { d.answerPersist(ctx, *q) })
	}
	if q := what.Reboot; q != nil && q.On == d.self {
		d.wg.Go(func() { d.answerRebootFacts(ctx, *q) })
	}
	if q := what.MoveDisk; q != nil && q.On == d.self {
		d.wg.Go(func() { d.answerMove(ctx, *q) })
	}
	if q := what.DiskTarget; q != nil && q.On == d.self {
		d.wg.Go(func() { d.answerTarget(ctx, *q) })
	}
	if q := what.Replacement; q != nil && q.On == d.self {
		d.wg.Go(func() { d.answerReplacement(ctx, *q) })
	}
	if q := what.HostUses; q != nil && q.On == d.self {
		d.wg.Go(func() { d.answerHostUses(ctx, *q) })
	}
	if q := what.Mirror; q != nil && q.On == d.self {
		d.wg.Go(func() { d.answerMirror(ctx, *q) })
	}
	if q := what.Ping; q != nil && q.On == d.self {
		d.wg.Go(func() { d.broadcastUnreplicated(ctx, unreplicated{Answer: &answer{ID: q.ID}}) })
	}
	if q := what.Abort; q != nil && q.On == d.self {
		d.wg.Go(func() {
			d.broadcastUnreplicated(ctx, unreplicated{Answer: &answer{ID: q.ID, Problem: d.abortHere(ctx, q.Service, q.By)}})
		})
	}
	if l := what.Login; l != nil && a.From != d.self {
		d.o.Logins.Note(*l)
	}
	if r := what.Answer; r != nil {
		if q, ok := d.asked[r.ID]; ok && q.on == a.From {
			q.answer <- *r
			delete(d.asked, r.ID)
		}
	}
	if p := what.PowerOff; p != nil {
		d.addPowerOffHistory(a.From, *p)
	}
	if what.HardStops != nil && a.From != d.self {
		d.hardStops.receive(what.HardStops)
	}
	if step := what.Delivery; step != nil {
		d.receiveDelivery(a.From, *step)
	}
	d.receiveKeyMessage(ctx, a.From, what)
}

// viewed passes a new membership to the components that track votes, corosync key changes and health, and
// fails the pending questions to members that have left. It runs on the event loop.
func (d *Daemon) viewed(ctx context.Context, v cluster.View) {
	for id, q := range d.asked {
		if !v.Members.Has(q.on) {
			q.answer <- answer{Problem: "the node left the cluster"}
			delete(d.asked, id)
		}
	}
	d.departed(ctx, v)
	d.keyViewed(v)
	d.auditViewed()
	d.hardStops.viewed(v)
	d.monitor.YieldFenceDevices()
}

// askMember sends a question to a member and waits for the answer, for at most limit plus answerTime. `put`
// wraps the question in an aside. A failure is returned in answer.Problem.
func (l *link) askMember(ctx context.Context, on cluster.NodeID, limit time.Duration, put func(*question) unreplicated) answer {
	a := awaited{on, make(chan answer, 1)}
	key := ""
	if !l.query(ctx, func() {
		l.lastID++
		key = fmt.Sprintf("%s-%d", l.runID, l.lastID)
		l.asked[key] = a
	}) {
		return answer{Problem: errStopping.Error()}
	}
	defer l.query(context.WithoutCancel(ctx), func() { delete(l.asked, key) })
	what := put(&question{ID: key, On: on, Time: limit})
	l.broadcastUnreplicated(ctx, what)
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
