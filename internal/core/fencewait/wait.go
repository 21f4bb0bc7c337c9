package fencewait

import (
	"time"

	"fangnetz/internal/model/timing"
)

// Cause is why the members wait. It is part of the replicated state.
type Cause string

// The causes.
const (
	MayBeBooting Cause = "booting"
	MayRejoin    Cause = "rejoining"
	Unanswered   Cause = "unanswered"
	MayBeRunning Cause = "running"
	Unproven     Cause = "unproven"
	Alive        Cause = "alive"
	Powered      Cause = "powered"
	// These replace Powered if no device has reported a state. The wait is the same.
	LoginRejected Cause = "rejected"
	NoPowerStatus Cause = "no-status"
)

// Explain returns the cause as the status words it.
func (c Cause) Explain() string {
	return map[Cause]string{
		MayBeBooting:  "the node may be booting (post_join_delay)",
		MayRejoin:     "the cluster waits in case the node returns",
		Unanswered:    "neither the node nor its fence device answers, as in an outage of the network",
		MayBeRunning:  "the node may still be running its services",
		Unproven:      "its fence device is unproven, and may have switched another host; fence_check --prove ends this wait for later failures",
		Alive:         "the node is alive, because it still writes to the witness",
		Powered:       "its fence device reports it on",
		LoginRejected: "its fence device rejects the user or the password",
		NoPowerStatus: "its fence devices cannot report whether it is on",
	}[c]
}

// Wait is why and for how long the members leave a victim alone. By its deadline, the victim is fenced or an agent runs,
// whatever the inquiries find. The deadline is the later of two times.
type Wait struct {
	Cause     Cause
	For       time.Duration `json:",omitempty"` // from the decision
	AfterLoss time.Duration `json:",omitempty"` // from the loss of the victim
	// Grace is the time from the decision until the victim is fenced if it stays silent, or 0.
	Grace time.Duration `json:",omitempty"`
}

// wait returns the Wait that a plan begins.
func (f Facts) wait(t Trigger, p Plan) Wait {
	switch {
	case p.Unreached:
		// The last inquiry can begin just before the outage is too long, and get an answer.
		return Wait{Cause: Unanswered, AfterLoss: max(f.SelfFence, f.longestOutage()+timing.InquiryPause+f.rejoinDelay())}
	case p.Step != FenceLater || t == RoundFailed:
		return Wait{}
	}
	w := Wait{Cause: MayRejoin, For: p.After}
	if p.AskOnce && f.ridesOutages() {
		w.For += f.failDelay()
	} else if p.AskOnce {
		w.For += f.poweredDelay()
	}
	if f.AtStartup && !f.SeenToFail {
		w.Cause = MayBeBooting
	}
	watchdogFollows := f.SelfFence > 0 && (p.WatchdogOnly || f.WatchdogFirst)
	if watchdogFollows && f.SelfFence > f.SinceLoss+w.For {
		w.Cause = MayBeRunning
	}
	switch {
	case watchdogFollows:
		w.AfterLoss = f.SelfFence
	case w.For == 0:
		return Wait{}
	case !f.AtStartup || f.CutOff:
		w.AfterLoss = f.FabricWait
	}
	return w
}
