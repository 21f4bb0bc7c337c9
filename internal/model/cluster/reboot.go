package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// The default timeouts of a rolling reboot, and the largest value that a request may set.
const (
	DefaultHookTimeout = time.Hour
	DefaultBootTimeout = 30 * time.Minute
	MaxRebootTimeout   = 7 * 24 * time.Hour
)

// RebootOptions are the options of clusvcadm --reboot.
type RebootOptions struct {
	IfNeeded bool `json:"if_needed,omitempty"` // skip a node that needs no reboot
	StopVMs  bool `json:"stop_vms,omitempty"`  // stop the VMs that cannot migrate
	// HookTimeout limits all upgrade hooks of one node together. BootTimeout limits the wait for the node to
	// join, and then the wait for it to be fit. Both are in seconds, and 0 selects the default.
	HookTimeout int64 `json:"hook_timeout,omitempty"`
	BootTimeout int64 `json:"boot_timeout,omitempty"`
}

// HookTime returns the effective HookTimeout.
func (o RebootOptions) HookTime() time.Duration {
	return cmp.Or(time.Duration(o.HookTimeout)*time.Second, DefaultHookTimeout)
}

// BootTime returns the effective BootTimeout.
func (o RebootOptions) BootTime() time.Duration {
	return cmp.Or(time.Duration(o.BootTimeout)*time.Second, DefaultBootTimeout)
}

// Check returns an error if a timeout is out of range.
func (o RebootOptions) Check() error {
	limit := int64(MaxRebootTimeout / time.Second)
	for _, seconds := range []int64{o.HookTimeout, o.BootTimeout} {
		if seconds < 0 || seconds > limit {
			return fmt.Errorf("invalid timeout %d; use 1 to %d seconds", seconds, limit)
		}
	}
	return nil
}

// RebootStep is the progress of one node in a rolling reboot.
type RebootStep string

// The steps, in order. A node ends with one of the last three.
const (
	RebootQueued    RebootStep = "queued"
	RebootChecking  RebootStep = "checking"
	RebootDraining  RebootStep = "draining"
	RebootUpgrading RebootStep = "upgrading"
	RebootPreparing RebootStep = "preparing"
	RebootRebooting RebootStep = "rebooting"
	RebootVerifying RebootStep = "verifying"
	RebootReturning RebootStep = "returning"
	RebootDone      RebootStep = "done"
	RebootSkipped   RebootStep = "skipped"
	RebootDropped   RebootStep = "cancelled"
)

// Ended reports whether the plan does nothing more with the node.
func (s RebootStep) Ended() bool { return s == RebootDone || s == RebootSkipped || s == RebootDropped }

// Describe returns the step as words that follow the name of a node and a colon.
func (s RebootStep) Describe() string {
	return cmp.Or(map[RebootStep]string{
		RebootChecking:  "checking whether it may go",
		RebootUpgrading: "running the upgrade hooks",
		RebootPreparing: "preparing the reboot",
		RebootVerifying: "waiting until it is fit and its storage is in sync",
		RebootReturning: "bringing its services back",
		RebootSkipped:   "needs no reboot",
	}[s], string(s))
}

// PlanState is the state of a whole rolling reboot.
type PlanState string

// The states of a rolling reboot.
const (
	PlanRunning    PlanState = "running"
	PlanCancelling PlanState = "cancelling" // the current node is being brought back, and no other follows
	PlanStopped    PlanState = "stopped"    // a step has failed
	PlanCancelled  PlanState = "cancelled"
	PlanDone       PlanState = "done"
)

// RebootPlan is the status of the latest rolling reboot.
type RebootPlan struct {
	ID    int64        `json:"id"` // differs from plan to plan
	State PlanState    `json:"state"`
	Began int64        `json:"began"` // milliseconds since the epoch
	Nodes []RebootNode `json:"nodes"` // in the order of their reboots
	// Waiting says what the current step waits for, if that is more than its own work.
	Waiting string `json:"waiting,omitempty"`
	// Risks says what remains unsafe in the current node's reboot, from the end of its check until it is back.
	Risks []string `json:"risks,omitempty"`
	// Incident is set while the plan is stopped. Its cause ends with what the administrator should do.
	Incident *Incident `json:"incident,omitempty"`
}

// RebootNode is one entry of a RebootPlan.
type RebootNode struct {
	ID   NodeID     `json:"id"`
	Name string     `json:"name"`
	Step RebootStep `json:"step"`
	By   string     `json:"by"` // as in Entry
	// Warning names the services that stay on other nodes, because they could not return.
	Warning string `json:"warning,omitempty"`
}

// RebootSubject names a rolling reboot where an incident otherwise names a service.
const RebootSubject = "the rolling reboot"

// Open reports whether the plan has work left or awaits an administrator. p may be nil.
func (p *RebootPlan) Open() bool { return p != nil && p.State != PlanDone && p.State != PlanCancelled }

// Pending returns the entries that have not ended. The first is the current one. p may be nil.
func (p *RebootPlan) Pending() []RebootNode {
	if p == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(p.Nodes), func(n RebootNode) bool { return n.Step.Ended() })
}

// Notice describes an open plan in one sentence without a full stop. It returns "" for any other plan.
func (p *RebootPlan) Notice() string {
	pending := p.Pending()
	switch {
	case len(pending) == 0:
		return ""
	case p.Incident != nil:
		return "The rolling reboot is stopped: " + p.Incident.Cause
	}
	text := fmt.Sprintf("Rolling reboot, node %d of %d: %s: %s", len(p.Nodes)-len(pending)+1, len(p.Nodes), pending[0].Name, pending[0].Step.Describe())
	if p.State == PlanCancelling {
		text = fmt.Sprintf("The rolling reboot is being cancelled: %s: %s", pending[0].Name, pending[0].Step.Describe())
	}
	if p.Waiting != "" {
		text += " (" + p.Waiting + ")"
	}
	return text
}

// RebootFacts is what only a node itself knows about its reboot.
type RebootFacts struct {
	Reasons    []string `json:",omitempty"` // why the node needs a reboot
	Hooks      []string `json:",omitempty"` // the upgrade hooks, in order
	LastCopies []string `json:",omitempty"` // one sentence for each replica that has no other current copy
	Warnings   []string `json:",omitempty"` // for the preview
	Problem    string   `json:",omitempty"` // why the node cannot run its hooks or reboot
}
