// Package metrics exports the state of the cluster to Prometheus.
package metrics

import (
	"context"
	"errors"
	"io"
	"math"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/prometheus/common/expfmt"
)

// scrapeTime is the total timeout for the queries of one scrape.
const scrapeTime = 5 * time.Second

// exporter is a Prometheus collector for the cluster state, as this node's cmand sees it. The metric names
// that begin with ha_cluster match those of ha_cluster_exporter, so that its dashboards work
// (docs/dev/rhcs/monitoring.md, "ha_cluster_exporter"). Location constraints are not exported, because that
// would need read access to cluster.conf, which contains passwords.
type exporter struct{ cmand *wire.Client }

// metric describes one metric: its name, labels and type.
type metric struct {
	*prometheus.Desc
	kind prometheus.ValueType
}

func gauge(name, help string, labels ...string) metric {
	return metric{prometheus.NewDesc(name, help, labels, nil), prometheus.GaugeValue}
}

func counter(name, help string, labels ...string) metric {
	return metric{prometheus.NewDesc(name, help, labels, nil), prometheus.CounterValue}
}

var (
	scraped       = gauge("ha_cluster_scrape_success", "Whether cmand answered (1) or not (0).", "collector")
	scrapeSeconds = gauge("ha_cluster_scrape_duration_seconds", "How long cmand took to answer.", "collector")

	quorate     = gauge("ha_cluster_corosync_quorate", "Whether this partition has quorum.")
	quorumVotes = gauge("ha_cluster_corosync_quorum_votes", "Votes, by type.", "type")
	memberVotes = gauge("ha_cluster_corosync_member_votes", "Votes of each node.", "node", "node_id", "local")

	rings      = gauge("ha_cluster_corosync_rings", "Link status: 1 if this node reaches all other members over the link, otherwise 0.", "ring_id", "node_id", "number", "address")
	ringErrors = gauge("ha_cluster_corosync_ring_errors", "Number of links over which at least one member is unreachable.")

	nodes       = gauge("ha_cluster_pacemaker_nodes", "Node status: 1 if the status applies, otherwise 0.", "node", "type", "status")
	resources   = gauge("ha_cluster_pacemaker_resources", "Service status: 1 if the status applies, otherwise 0.", "node", "resource", "role", "managed", "status", "agent", "group", "clone")
	failCount   = gauge("ha_cluster_pacemaker_fail_count", "Restarts of a service after it failed on its node.", "node", "resource")
	threshold   = gauge("ha_cluster_pacemaker_migration_threshold", "Number of restarts after which the service is relocated (max_restarts).", "node", "resource")
	attributes  = gauge("ha_cluster_pacemaker_node_attributes", "Whether a node is drained: standby is on or off.", "node", "name", "value")
	stonith     = gauge("ha_cluster_pacemaker_stonith_enabled", "Whether fencing is enabled. Always 1.")
	maintenance = gauge("ha_cluster_pacemaker_maintenance_mode_enabled", "Whether the cluster is locked (clusvcadm -l) or in maintenance mode.")
	configured  = counter("ha_cluster_pacemaker_config_last_change", "Unix time at which the configuration was activated.")

	serviceInfo    = gauge("fangnetz_service", "Always 1; the labels give the state and owner of the service.", "service", "state", "node")
	serviceSince   = gauge("fangnetz_service_last_transition_seconds", "Unix time of the last state change of the service.", "service")
	serviceRestart = gauge("fangnetz_service_restarts", "Number of restarts of the service on its current node.", "service")
	serviceFrozen  = gauge("fangnetz_service_frozen", "Whether a service is frozen (clusvcadm -Z).", "service")
	incident       = gauge("fangnetz_service_incident", "1 for each service that should run and is down, blocked, failed, impaired or degraded, and for each VM that is stopping beyond its timeout.", "service", "kind")
	serviceSeen    = gauge("fangnetz_service_duplicates", "Number of nodes running the service during a split brain, otherwise 0.", "service")
	recordBehind   = gauge("fangnetz_vm_record_behind", "Whether a member lacks the current state of a VM.", "service")
	noFailover     = gauge("fangnetz_vm_no_failover_target", "Whether a started VM could not start on any other node.", "service")
	mirrorCopies   = gauge("fangnetz_vm_mirror_good_copies", "Current copies of a DRBD resource that cmand manages.", "service", "resource")
	mirrorSynced   = gauge("fangnetz_vm_mirror_sync_ratio", "Share of the data that both nodes have; present during a resynchronization.", "service", "resource")
	notReady       = gauge("fangnetz_vm_not_ready", "Always 1; present for each node on which a VM could not start.", "service", "node")
	migrationDone  = gauge("fangnetz_migration_processed_bytes", "Bytes transferred by the running migration.", "service", "from", "to")
	migrationTotal = gauge("fangnetz_migration_total_bytes", "Total bytes that the running migration must transfer.", "service", "from", "to")
	migrationRate  = gauge("fangnetz_migration_bytes_per_second", "Transfer rate of the running migration.", "service", "from", "to")
	migrationPause = gauge("fangnetz_migration_downtime_seconds", "Expected or actual VM downtime of the migration.", "service", "from", "to")
	fencingSince   = gauge("fangnetz_fencing_waiting_seconds", "How long a node has been waiting to be fenced.", "node")
	fencingFailed  = gauge("fangnetz_fencing_attempts", "Number of failed attempts to fence the node.", "node")
	nodeDrained    = gauge("fangnetz_node_drained", "Whether a node is drained.", "node")
	nodeProblem    = gauge("fangnetz_node_unusable", "Whether the node cannot run services although cmand is running.", "node")
	clockOffset    = gauge("fangnetz_node_clock_offset_seconds", "Offset of the node's clock from the majority of nodes; positive is ahead.", "node")
	inMaintenance  = gauge("fangnetz_maintenance", "Whether maintenance mode suspends recovery (clusvcadm --maintenance).")
	configVersion  = gauge("fangnetz_config_version", "Version of the active cluster.conf.")
	pictureAge     = gauge("fangnetz_status_age_seconds", "Time since this node last received its own heartbeat through corosync.")
	loopLag        = gauge("fangnetz_loop_lag_seconds", "Maximum delay of the cmand event loop in the last minute.")

	started     = gauge("fangnetz_start_time_seconds", "Unix time at which the local cmand started.")
	done        = counter("fangnetz_operations_total", "Operations since cmand started, as in clustat --history. For fencing, node is the fenced node.", "what", "service", "node", "result")
	doneSeconds = counter("fangnetz_operations_seconds_total", "Total duration of operations since cmand started.", "what", "service", "node", "result")
	decisions   = counter("fangnetz_decisions_total", "Cluster messages processed by the local cmand.")
	deciding    = counter("fangnetz_decision_seconds_total", "Total time spent processing cluster messages.")
	historyLag  = gauge("fangnetz_history_lag_seconds", "Age of the oldest history entry not yet written to disk.")
)

// Describe sends no descriptors, because the set of metrics depends on the cluster.
func (e *exporter) Describe(chan<- *prometheus.Desc) {}

// Collect queries cmand. If a query fails, its metrics are omitted and ha_cluster_scrape_success is 0.
func (e *exporter) Collect(ch chan<- prometheus.Metric) {
	emit := func(m metric, value float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(m.Desc, m.kind, value, labels...)
	}
	ctx, cancel := context.WithTimeout(context.Background(), scrapeTime)
	defer cancel()
	for name, ask := range map[string]func(context.Context, emitFunc) error{"pacemaker": e.services, "corosync": e.ring, "cmand": e.counters, "protection": e.protection} {
		began := time.Now()
		err := ask(ctx, emit)
		emit(scrapeSeconds, time.Since(began).Seconds(), name)
		emit(scraped, truth(err == nil), name)
	}
}

// emitFunc sends one metric value, with its labels, to Prometheus.
type emitFunc func(m metric, value float64, labels ...string)

func truth(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// ring exports the quorum and link state of corosync.
func (e *exporter) ring(ctx context.Context, emit emitFunc) error {
	votes, err := e.cmand.Membership(ctx)
	if err != nil {
		return err
	}
	emit(quorate, truth(votes.Quorate))
	emit(loopLag, float64(votes.LoopLag)/1000)
	highest := 0
	for _, n := range votes.Nodes {
		highest += n.Votes
		emit(memberVotes, float64(n.Votes), n.Name, n.ID.String(), strconv.FormatBool(n.ID == votes.Local))
	}
	for kind, n := range map[string]int{"expected_votes": votes.Expected, "highest_expected": max(highest, votes.Expected), "total_votes": votes.Total, "quorum": votes.Quorum} {
		emit(quorumVotes, float64(n), kind)
	}
	linkHealth(votes, emit)
	return nil
}

// linkHealth exports the state of this node's corosync links. It exports no links if corosync does not report
// which nodes they reach.
func linkHealth(votes cluster.VoteTable, emit emitFunc) {
	var faulty []bool // indexed by link number
	var addresses []string
	for _, n := range votes.Nodes {
		if n.ID == votes.Local {
			addresses = n.Addresses
		}
		if !n.Online {
			continue
		}
		for i, heard := range n.Links {
			if i == len(faulty) {
				faulty = append(faulty, false)
			}
			faulty[i] = faulty[i] || !heard
		}
	}
	errors := 0.0
	for i, bad := range faulty {
		address := ""
		if i < len(addresses) {
			address = addresses[i]
		}
		emit(rings, truth(!bad), strconv.FormatUint(votes.Cluster.Generation, 10), votes.Local.String(), strconv.Itoa(i), address)
		errors += truth(bad)
	}
	emit(ringErrors, errors)
}

// counters exports cmand's operation counters.
func (e *exporter) counters(ctx context.Context, emit emitFunc) error {
	c, err := e.cmand.Counters(ctx)
	if err != nil {
		return err
	}
	votes, err := e.cmand.Membership(ctx)
	if err != nil {
		return err
	}
	emit(started, float64(c.Since))
	emit(decisions, float64(c.Decisions))
	emit(deciding, c.DecisionTime)
	emit(historyLag, float64(c.HistoryLag)/1000)
	for _, of := range c.Done {
		victim := ""
		if of.Node != 0 {
			victim = of.Node.String() // fallback for a node that has been removed from cluster.conf
		}
		for _, n := range votes.Nodes {
			if n.ID == of.Node {
				victim = n.Name
			}
		}
		labels := func() []string { return []string{string(of.What), of.Service, victim, of.Result.String()} }
		emit(done, float64(of.Number), labels()...)
		emit(doneSeconds, of.Seconds, labels()...)
	}
	return nil
}

// errSeen ends the watch of cmand's status after the first event.
var errSeen = errors.New("seen")

// services exports the state of nodes, services and migrations. The first event of cmand's status stream
// (wire.Client.Watch) contains all of it.
func (e *exporter) services(ctx context.Context, emit emitFunc) error {
	var p wire.Event
	if err := e.cmand.Watch(ctx, func(ev wire.Event) error { p = ev; return errSeen }); !errors.Is(err, errSeen) {
		return err
	}
	past, err := e.cmand.ConfigHistory(ctx)
	if err != nil {
		return err
	}
	if len(past) > 0 {
		emit(configured, float64(past[len(past)-1].Since))
	}
	emit(stonith, 1)
	capacity(p.Status, emit)
	load(p.Status.Balance, emit)
	quorumDevice(p.Status, emit)
	rollingReboot(p.Status.Reboot, emit)
	emit(maintenance, truth(p.Status.Manager.Locked || p.Status.Manager.Maintenance != ""))
	emit(inMaintenance, truth(p.Status.Manager.Maintenance != ""))
	emit(configVersion, float64(p.Status.Cluster.ConfigVersion))
	emit(pictureAge, float64(p.Status.Age)/1000)
	waits := map[cluster.NodeID]bool{}
	for _, f := range p.Status.Fencing {
		waits[f.Node] = true
		emit(fencingSince, max(0, time.Since(time.Unix(f.Since, 0)).Seconds()), nodeName(p, f.Node))
		emit(fencingFailed, float64(f.Attempts), nodeName(p, f.Node))
	}
	for _, m := range p.Status.Members {
		if !m.QuorumDevice {
			node(m, waits[m.ID], emit)
		}
	}
	for _, s := range p.Status.Services {
		service(s, p, emit)
	}
	for _, m := range p.Migrations {
		labels := func() []string { return []string{m.Service, nodeName(p, m.From), nodeName(p, m.To)} }
		emit(migrationDone, float64(m.Processed), labels()...)
		emit(migrationTotal, float64(m.Total), labels()...)
		emit(migrationRate, m.Rate, labels()...)
		emit(migrationPause, m.Downtime, labels()...)
	}
	return nil
}

func nodeName(p wire.Event, id cluster.NodeID) string {
	return p.Status.NodeName(id, "node "+id.String())
}

func node(m cluster.Member, waits bool, emit emitFunc) {
	for status, is := range map[string]bool{"online": m.Online, "standby": m.Emptied(), "standby_onfail": m.Problem != "", "maintenance": false,
		"pending": m.Online && !m.Manager, "unclean": waits, "shutdown": false, "expected_up": m.Configured, "dc": m.Master} {
		emit(nodes, truth(is), m.Name, "member", status)
	}
	standby := "off"
	if m.Emptied() {
		standby = "on"
	}
	emit(attributes, 1, m.Name, "standby", standby)
	emit(nodeDrained, truth(m.Drained), m.Name)
	emit(nodeProblem, truth(m.Problem != ""), m.Name)
	if m.ClockOffset != nil {
		emit(clockOffset, float64(*m.ClockOffset)/1000, m.Name)
	}
}

// roles maps service states to Pacemaker roles. Any other state is exported as stopped.
var roles = map[cluster.State]string{cluster.Started: "started", cluster.Starting: "starting", cluster.Stopping: "stopping", cluster.Migrating: "migrating"}

func service(s cluster.Service, p wire.Event, emit emitFunc) {
	role, owner := roles[s.State], ""
	if role == "" {
		role = "stopped"
	}
	if s.Owner != 0 {
		owner = nodeName(p, s.Owner)
	}
	kind, _, _ := strings.Cut(s.Name, ":")
	managed := s.Flags&cluster.Frozen == 0 && s.State != cluster.Disabled
	for status, is := range map[string]bool{"active": s.State == cluster.Started, "orphaned": false, "blocked": len(s.DuplicateOn) > 1, "failed": s.State == cluster.Failed, "failure_ignored": false} {
		emit(resources, truth(is), owner, s.Name, role, strconv.FormatBool(managed), status, kind, "", "")
	}
	if owner != "" {
		most := float64(s.MaxRestarts)
		if s.MaxRestarts == 0 {
			most = math.Inf(1)
		}
		emit(failCount, float64(s.Restarts), owner, s.Name)
		emit(threshold, most, owner, s.Name)
	}
	if s.Incident != nil {
		emit(incident, 1, s.Name, string(s.Incident.Kind))
	}
	emit(serviceRestart, float64(s.Restarts), s.Name)
	emit(serviceInfo, 1, s.Name, s.State.String(), owner)
	emit(serviceSince, float64(s.LastTransition), s.Name)
	emit(serviceFrozen, truth(s.Flags&cluster.Frozen != 0), s.Name)
	emit(serviceSeen, float64(len(s.DuplicateOn)), s.Name)
	if s.Record != nil {
		emit(recordBehind, truth(!s.Record.Current()), s.Name)
	}
	if kind != "vm" {
		return
	}
	emit(noFailover, truth(s.NoFailoverTarget), s.Name)
	for _, m := range s.Mirrors {
		emit(mirrorCopies, float64(m.GoodCopies), s.Name, m.Resource)
		if m.State == cluster.MirrorSyncing {
			emit(mirrorSynced, float64(m.Percent)/100, s.Name, m.Resource)
		}
	}
	for _, n := range s.NotReady {
		emit(notReady, 1, s.Name, nodeName(p, n.Node))
	}
}

// NewRegistry returns a registry that queries cmand on every scrape.
func NewRegistry(c *wire.Client) *prometheus.Registry {
	r := prometheus.NewRegistry()
	r.MustRegister(&exporter{c})
	return r
}

// Write writes the metrics in the Prometheus text format. If `file` is "", they go to the writer `to`.
// Otherwise Write creates or replaces that file, or appends to it if it is a special file such as a device.
func Write(to io.Writer, file string, from prometheus.Gatherer) error {
	if file != "" {
		if at, err := os.Stat(file); err != nil || at.Mode().IsRegular() {
			return prometheus.WriteToTextfile(file, from)
		}
		device, err := os.OpenFile(file, os.O_WRONLY|os.O_APPEND, 0)
		if err != nil {
			return err
		}
		defer device.Close()
		to = device
	}
	all, err := from.Gather()
	for _, family := range all {
		if _, werr := expfmt.MetricFamilyToText(to, family); werr != nil {
			return werr
		}
	}
	return err
}

// NewServer returns a server for /metrics. It uses plain HTTP without authentication, as Prometheus expects
// by default.
func NewServer(c *wire.Client) *http.Server {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(NewRegistry(c), promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError, MaxRequestsInFlight: 4, Timeout: 2 * scrapeTime}))
	return &http.Server{Handler: mux, ReadTimeout: 10 * time.Second, WriteTimeout: 30 * time.Second, IdleTimeout: 2 * time.Minute, MaxHeaderBytes: 16 << 10}
}
