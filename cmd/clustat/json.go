package main

import (
	"encoding/json"
	"io"

	"fangnetz/internal/model/cluster"
)

// document is the output of --json (clustat(8), "JSON"). The format is stable: while schema is 1, fields
// may be added, but none may change its name or meaning.
type document struct {
	Schema  int `json:"schema"`
	Cluster struct {
		Name          string `json:"name"`
		ID            uint32 `json:"id"`
		Generation    uint64 `json:"generation"`
		ConfigVersion int    `json:"config_version"`
	} `json:"cluster"`
	Quorate bool  `json:"quorate"`
	Age     int64 `json:"age"` // age of this status in milliseconds
	Manager struct {
		Running bool   `json:"running"`
		Locked  bool   `json:"locked"`
		Refusal string `json:"refusal"` // why service states are unavailable; empty if they are available

		Maintenance cluster.Maintenance `json:"maintenance,omitempty"`
		Stopping    bool                `json:"stopping,omitempty"`
	} `json:"manager"`
	Members  []jsonMember  `json:"members"`  // null if the member list is unavailable
	Services []jsonService `json:"services"` // null if the service states are unavailable
	Fencing  []jsonFencing `json:"fencing"`

	Waiting string `json:"waiting,omitempty"`

	Violations []jsonViolation  `json:"anti_affinity_violations,omitempty"`
	Balance    *cluster.Balance `json:"balance,omitempty"`

	Device *cluster.QuorumDevice `json:"quorum_device,omitempty"`
	Reboot *cluster.RebootPlan   `json:"reboot,omitempty"`
}

type jsonMember struct {
	Name       string         `json:"name"`
	ID         cluster.NodeID `json:"id"`
	Online     bool           `json:"online"`
	Local      bool           `json:"local"`
	Configured bool           `json:"configured"`
	Manager    bool           `json:"manager"`
	Master     bool           `json:"master"`
	QuorumDisk bool           `json:"quorum_disk"`
	Drained    bool           `json:"drained"`
	Problem    string         `json:"problem"` // why the node cannot run services although cmand runs; empty if it can

	// ClockOffset is how far the node's clock is ahead of the clocks of most members, in ms. It is omitted if
	// unknown.
	ClockOffset *int64            `json:"clock_offset,omitempty"`
	Storage     *cluster.Storage  `json:"storage,omitempty"`
	Capacity    *cluster.Capacity `json:"capacity,omitempty"`
	Restarting  bool              `json:"restarting,omitempty"` // the members wait for its cmand to restart

	Flapping       bool                  `json:"flapping,omitempty"`
	BootConflicts  cluster.BootConflicts `json:"boot_conflicts,omitempty"`
	OlderConfig    cluster.OlderConfig   `json:"older_config,omitzero"`
	ManagerStopped bool                  `json:"rgmanager_stopped,omitempty"`
}

type jsonService struct {
	Name           string            `json:"name"` // includes the type, as in vm:web
	State          string            `json:"state"`
	StateNumber    int               `json:"state_number"`
	Flags          []string          `json:"flags"`
	Owner          *string           `json:"owner"` // null if the service has no owner
	OwnerID        cluster.NodeID    `json:"owner_id"`
	LastOwner      *string           `json:"last_owner"` // null if the service has had no owner
	LastOwnerID    cluster.NodeID    `json:"last_owner_id"`
	Restarts       int               `json:"restarts"`
	LastTransition int64             `json:"last_transition"` // seconds since the epoch; 0 means never
	Seen           []string          `json:"seen"`            // the nodes that run the service in a split brain
	Failure        *jsonFailure      `json:"failure,omitempty"`
	Incident       *cluster.Incident `json:"incident,omitempty"`

	NoFailoverTarget bool           `json:"no_failover_target"`
	NotReady         []jsonNotReady `json:"not_ready,omitempty"`
	Record           *jsonRecord    `json:"record,omitempty"`
	Size             cluster.Size   `json:"size,omitzero"`
	Suspended        bool           `json:"suspended,omitempty"`
	PendingMove      *jsonMove      `json:"pending_move,omitempty"`

	Busy     string            `json:"busy,omitempty"`
	DiskMove *cluster.DiskMove `json:"disk_move,omitempty"`

	WaitsFor []string           `json:"waits_for,omitempty"`
	Booting  bool               `json:"booting,omitempty"`
	Unready  bool               `json:"unready,omitempty"`
	Agent    cluster.AgentState `json:"agent,omitempty"`

	Retrying     bool                 `json:"retrying,omitempty"`
	FaultFencing *cluster.FaultRemedy `json:"fault_fencing,omitempty"`
	FaultRestart *cluster.FaultRemedy `json:"fault_restart,omitempty"`
	Mirrors      []cluster.Mirror     `json:"mirrors,omitempty"`
}

type jsonMove struct {
	Cause    cluster.MoveCause `json:"cause"`
	Target   *string           `json:"target"` // null until a node is chosen
	TargetID cluster.NodeID    `json:"target_id"`
	WaitsFor string            `json:"waits_for"`
}

// jsonNotReady is a node on which a VM would fail to start, with the reason.
type jsonNotReady struct {
	Node   string         `json:"node"`
	NodeID cluster.NodeID `json:"node_id"`
	Reason string         `json:"reason"`
}

func notReadyJSON(st cluster.Status, s cluster.Service) (nodes []jsonNotReady) {
	for _, n := range s.NotReady {
		nodes = append(nodes, jsonNotReady{st.NodeName(n.Node, "unknown"), n.Node, n.Reason})
	}
	return nodes
}

// jsonFailure is a service's most recent resource failure. It is omitted if no failure is known.
type jsonFailure struct {
	Resource  string         `json:"resource"` // type:name
	Operation string         `json:"operation"`
	ExitCode  *int           `json:"exit_code"` // null if there is no agent or it returned no exit code
	Output    string         `json:"output"`    // the last lines of output
	Node      string         `json:"node"`
	NodeID    cluster.NodeID `json:"node_id"`
	At        float64        `json:"at"` // seconds since the epoch
}

func failureJSON(st cluster.Status, f *cluster.ResourceFailure) *jsonFailure {
	if f == nil {
		return nil
	}
	d := &jsonFailure{Resource: f.Resource, Operation: f.Operation, Output: f.Output, Node: st.NodeName(f.Node, "unknown"), NodeID: f.Node, At: float64(f.At) / 1000}
	if f.Code >= 0 {
		d.ExitCode = &f.Code
	}
	return d
}

// jsonRecord is the replication status of a VM record, the cluster's copy of a VM's definition and state.
type jsonRecord struct {
	Generation uint64   `json:"generation"`
	Holder     string   `json:"holder"` // the node on which to edit the VM; empty means any node
	Behind     []string `json:"behind"`
	Problem    string   `json:"problem"`
}

func recordJSON(st cluster.Status, r *cluster.RecordStatus) *jsonRecord {
	if r == nil {
		return nil
	}
	return &jsonRecord{r.Generation, st.NodeName(r.Holder, ""), append([]string{}, memberNames(st, r.Behind)...), r.Problem}
}

type jsonFencing struct {
	Node      *string        `json:"node"`
	NodeID    cluster.NodeID `json:"node_id"`
	By        *string        `json:"by"` // the member that is fencing; null while waiting
	ByID      cluster.NodeID `json:"by_id"`
	Since     int64          `json:"since"`    // seconds since the epoch
	Attempts  int            `json:"attempts"` // number of finished attempts, all of which failed
	LastError string         `json:"last_error"`
	Waiting   string         `json:"waiting,omitempty"`
	Tried     []jsonAttempt  `json:"tried"` // the agent runs of the latest pass through the fence methods, oldest first
}

type jsonAttempt struct {
	Method string         `json:"method"`
	Device string         `json:"device"`
	Agent  string         `json:"agent"` // empty if the device is not defined
	By     *string        `json:"by"`    // the member that ran the agent
	ByID   cluster.NodeID `json:"by_id"`
	At     int64          `json:"at"`    // end time in milliseconds since the epoch
	Error  string         `json:"error"` // empty if the agent reported success
}

// encode prints a document as indented JSON.
func encode(w io.Writer, document any) {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	e.SetEscapeHTML(false)
	e.Encode(document) // the document contains no value that can fail to encode
}

// renderJSON prints the complete status, which is the same for every user and every emulated release. -m
// and -s restrict it to one member or one service, and determine the exit status.
func renderJSON(w io.Writer, st cluster.Status, opts options) int {
	name := func(id cluster.NodeID) *string {
		if id == 0 {
			return nil
		}
		name := st.NodeName(id, "unknown")
		return &name
	}
	d := document{Schema: 1, Quorate: st.Quorate, Age: st.Age, Fencing: []jsonFencing{}, Violations: violationsJSON(st), Balance: st.Balance, Device: st.Device, Reboot: st.Reboot}
	d.Cluster.Name, d.Cluster.ID = st.Cluster.Name, st.Cluster.ID
	d.Cluster.Generation, d.Cluster.ConfigVersion = st.Cluster.Generation, st.Cluster.ConfigVersion
	d.Manager.Running, d.Manager.Locked = st.Manager.Running, st.Manager.Locked
	d.Manager.Maintenance, d.Manager.Stopping = st.Manager.Maintenance, st.Manager.Stopping
	if st.Manager.ServiceRefusal != cluster.Success {
		d.Manager.Refusal = st.Manager.ServiceRefusal.String()
	}
	if st.Members != nil {
		d.Members = []jsonMember{}
	}
	var member *entry
	for _, m := range st.Members {
		if opts.member == nil || *opts.member == m.Name {
			member = &entry{Member: m}
			d.Members = append(d.Members, jsonMember{m.Name, m.ID, m.Online, m.Local, m.Configured, m.Manager, m.Master, m.QuorumDevice, m.Drained, m.Problem, m.ClockOffset, m.Storage, m.Capacity, m.Restarting,
				m.Flapping, m.BootConflicts, m.OlderConfig, m.ManagerStopped})
		}
	}
	var service *cluster.Service
	if r := st.Manager.ServiceRefusal; st.Manager.Running && (r == cluster.Success || r == cluster.TryAgain) {
		d.Services = []jsonService{}
		for _, s := range sorted(st.Services) {
			if opts.service == nil || *opts.service == s.Name {
				service = &s
				var move *jsonMove
				if p := s.PendingMove; p != nil {
					move = &jsonMove{p.Cause, name(p.Target), p.Target, p.WaitsFor}
				}
				d.Services = append(d.Services, jsonService{s.Name, s.State.String(), int(s.State), append([]string{}, s.Flags.Names()...),
					name(s.Owner), s.Owner, name(s.LastOwner), s.LastOwner, s.Restarts, s.LastTransition, append([]string{}, memberNames(st, s.DuplicateOn)...),
					failureJSON(st, s.Failure), s.Incident, s.NoFailoverTarget, notReadyJSON(st, s), recordJSON(st, s.Record), s.Size, s.Suspended, move,
					s.Busy, s.DiskMove, s.WaitsFor, s.Booting, s.Unready, s.Agent, s.Retrying, s.FaultFencing, s.FaultRestart, s.Mirrors})
			}
		}
	}
	for _, f := range st.Fencing {
		tried := []jsonAttempt{}
		for _, a := range f.Tried {
			tried = append(tried, jsonAttempt{a.Method, a.Device, a.Agent, name(a.By), a.By, a.At, a.Error})
		}
		d.Fencing = append(d.Fencing, jsonFencing{name(f.Node), f.Node, name(f.By), f.By, f.Since, f.Attempts, f.LastError, f.Waiting, tried})
	}
	d.Waiting = st.Waiting
	encode(w, d)
	status := 0
	if opts.member != nil {
		status = memberStatus(member)
	}
	if opts.service != nil && status == 0 {
		status = serviceStatus(service)
	}
	return status
}
