package alarm

import (
	"slices"
	"time"
)

// Code names a kind of alarm. A released code keeps its meaning.
type Code string

// The codes. docs/alarms.md has a row for each.
const (
	CmandDown       Code = "cmand_down"
	NoMessages      Code = "no_messages"
	NoQuorum        Code = "no_quorum"
	NoReport        Code = "no_report"
	NodeOffline     Code = "node_offline"
	NodeUnusable    Code = "node_unusable"
	NodeNotMember   Code = "node_not_member"
	FencingFailed   Code = "fencing_failed"
	Duplicate       Code = "service_duplicate"
	DataDamaged     Code = "data_damaged"
	ServiceDown     Code = "service_down"
	ServiceBlocked  Code = "service_blocked"
	ServiceFailed   Code = "service_failed"
	ServiceImpaired Code = "service_impaired"
	ServiceDegraded Code = "service_degraded"
	ServiceStopping Code = "service_stopping"
	GuestNotReady   Code = "guest_not_ready"
	GuestAgent      Code = "guest_agent"
	GuestUnmanaged  Code = "guest_unmanaged"
	GuestDisabled   Code = "guest_disabled"
	RecordBehind    Code = "record_behind"
	BackupFailed    Code = "backup_failed"
	RebootStopped   Code = "reboot_stopped"
	Maintenance     Code = "maintenance"
	Locked          Code = "locked"
	DeviceOffline   Code = "quorum_device_offline"
	DeviceFault     Code = "quorum_device_fault"
	FenceWiring     Code = "fence_wiring"
	FenceDevice     Code = "fence_device"
	WatchdogMissing Code = "watchdog_missing"
	WatchdogTest    Code = "watchdog_test"
	MigrationPath   Code = "migration_path"
	StoragePath     Code = "storage_path"
	MirrorDegraded  Code = "mirror_degraded"
	MirrorStale     Code = "mirror_stale"
	MirrorSuspended Code = "mirror_suspended"
	Unprotected     Code = "unprotected"
	LinkDown        Code = "link_down"
	NodeFlapping    Code = "node_flapping"
	ClockWrong      Code = "clock_wrong"
	BootConflict    Code = "boot_conflict"
	ConfigOlder     Code = "config_older"
	OutageInactive  Code = "outage_timeout_inactive"
	HeuristicFails  Code = "heuristic_fails"
	NoSharedStorage Code = "storage_unavailable"
	Overcommitted   Code = "overcommitted"
	AntiAffinity    Code = "anti_affinity"
)

// Kind holds the defaults of the alarms with one code.
type Kind struct {
	Code     Code
	Severity Severity
	Delay    time.Duration // how long the condition lasts before anyone is notified
	// Transient is set if the condition also occurs briefly in a healthy cluster. No channel shows it before its Delay.
	Transient bool
	Action    string // what to do, in sentences
	Command   string // a command that helps with Action, or ""
	scope     scope
}

// scope is the part of the Facts from which an alarm follows.
type scope int

const (
	ofNode    scope = iota // the status; each node has its own answer
	ofCluster              // the status of a quorate node
	ofService              // the same, while the service is monitored
	ofReport
)

// Local reports whether the alarm concerns the node that has answered, and another node may not have it.
func (k Kind) Local() bool { return k.scope == ofNode }

const (
	// IncidentDelay outlasts the incidents of an ordinary failover or cluster start.
	IncidentDelay = 30 * time.Second
	defectDelay   = time.Minute
	joinDelay     = 2 * time.Minute
	bootDelay     = 5 * time.Minute
	reminderDelay = time.Hour
	// plannedDelay outlasts a night's backup of a frozen VM, and the repair of a drained node.
	plannedDelay = 12 * time.Hour

	lasting, transient = false, true
)

// Kinds lists all kinds. SUBJECT in a command stands for the subject of the alarm.
var Kinds = []Kind{
	{CmandDown, Critical, joinDelay, lasting, "Start cmand on this node, or find out why it hangs.", "systemctl status cmand", ofNode},
	{NoMessages, Critical, defectDelay, lasting, "Check corosync and the cluster network. This node shows an old state.", "corosync-cfgtool -s", ofNode},
	{NoQuorum, Critical, joinDelay, lasting, "Start the missing nodes, or repair the cluster network.", "cman_tool nodes", ofNode},
	{NoReport, Unknown, bootDelay, lasting, "Check the load of this node, and the log.", "journalctl -u cmand", ofReport},
	{NodeOffline, Warning, joinDelay, lasting, "Check its power and network, and start it. It rejoins by itself.", "", ofCluster},
	{NodeUnusable, Warning, joinDelay, lasting, "Repair the node. It then takes services again.", "ssh SUBJECT journalctl -u cmand", ofCluster},
	{NodeNotMember, Warning, bootDelay, lasting, "Start cmand there, unless it is joining or leaving.", "ssh SUBJECT systemctl status cmand", ofCluster},
	{FencingFailed, Critical, IncidentDelay, lasting, "Repair the fence device. Or switch the node off yourself, and then run fence_ack_manual. If the node is not off, that runs its guests twice.", "fence_tool ls -n", ofCluster},
	{Duplicate, Critical, 0, lasting, "Stop all but one instance immediately (virsh destroy for a VM). Then check its file systems.", "", ofCluster},
	{DataDamaged, Critical, 0, lasting, "Check the guest's file systems and data, or restore a backup. Then dismiss this alarm.", "", ofCluster},
	{ServiceDown, Critical, IncidentDelay, lasting, "Fix the cause, then enable the service.", "clusvcadm -e SUBJECT", ofService},
	{ServiceBlocked, Critical, IncidentDelay, lasting, "Check fencing, and cmand and libvirt on that node.", "fence_tool ls -n", ofService},
	{ServiceFailed, Critical, IncidentDelay, lasting, "Stop its remaining resources on its last node. Then disable the service, and enable it again.", "", ofService},
	{ServiceImpaired, Critical, IncidentDelay, lasting, "Repair the storage, the network or the guest. A VM that an I/O error has paused is then resumed.", "", ofService},
	{ServiceDegraded, Warning, IncidentDelay, lasting, "Fix the cause. Restart a failed resource with Repair (clusvcadm -c).", "", ofService},
	{ServiceStopping, Warning, IncidentDelay, lasting, "Look at its console. Let a guest finish its updates. If it ignores the power button, shut it down from inside.", "", ofService},
	{GuestNotReady, Warning, defectDelay, lasting, "Look at its console, and at the result of the check in the log of its node. If the guest is only slow, raise ready_timeout.", "journalctl -u cmand -g 'not ready yet'", ofService},
	{GuestAgent, Warning, bootDelay, transient, "Look at its console, and start qemu-guest-agent in the guest.", "", ofService},
	{GuestUnmanaged, Warning, reminderDelay, lasting, "Add each guest with ccs --addvm NAME --activate, or shut it down.", "", ofCluster},
	{GuestDisabled, Warning, reminderDelay, lasting, "Enable it to protect it, or disable it to shut it down.", "", ofReport},
	{RecordBehind, Warning, defectDelay, transient, "Check the node's log, and the free space in /var/lib/cmand.", "", ofCluster},
	{BackupFailed, Warning, IncidentDelay, lasting, "Fix the cause, and run systemctl start vm-backup on the node of each VM.", "journalctl -u vm-backup", ofCluster},
	{RebootStopped, Warning, IncidentDelay, lasting, "No further node is rebooted until you repeat the request.", "", ofCluster},
	{Maintenance, Warning, reminderDelay, lasting, "End it when the work is done.", "clusvcadm --maintenance off", ofCluster},
	{Locked, Warning, reminderDelay, lasting, "Unlock it when the work is done. Fencing remains active.", "clusvcadm -u", ofCluster},
	{DeviceOffline, Warning, joinDelay, lasting, "Repair it soon: the failure of a node could now stop all services.", "tail /var/log/cluster/qdiskd.log", ofNode},
	{DeviceFault, Warning, defectDelay, lasting, "Repair it before a node fails or restarts. ccs --setwitness creates a new witness.", "tail /var/log/cluster/qdiskd.log", ofNode},
	{FenceWiring, Critical, defectDelay, lasting, "Correct the device with ccs --change. Or correct the cables, and run fence_check --prove. That test resets nodes, so all services must be disabled.", "ipmitool lan print", ofReport},
	{FenceDevice, Warning, defectDelay, lasting, "Repair the device, or correct it with ccs --change. Then query it again.", "fence_check --all -e", ofReport},
	{WatchdogMissing, Warning, defectDelay, lasting, "Load a watchdog driver on that node, unless cmand doctor names another cause.", "ssh SUBJECT 'modprobe softdog; systemctl restart cmand'", ofReport},
	{WatchdogTest, Warning, defectDelay, lasting, "Use another watchdog driver, restart cmand, and run fence_check --prove. That test resets nodes, so all services must be disabled.", "wdctl", ofReport},
	{MigrationPath, Warning, bootDelay, lasting, "Fix the cause. Until then, the shutdown of a host restarts its guests.", "cmand doctor", ofReport},
	{StoragePath, Warning, defectDelay, lasting, "Repair the path before the next one fails.", "ssh SUBJECT multipath -ll", ofReport},
	{MirrorDegraded, Warning, joinDelay, lasting, "Start the other node, or repair the replication link. Until then, the VM cannot fail over.", "", ofCluster},
	{MirrorStale, Critical, IncidentDelay, lasting, "Start the other node, or repair the replication link. The VM then starts by itself.", "", ofCluster},
	{MirrorSuspended, Critical, IncidentDelay, lasting, "Repair the replication link, or start the other node. Do not run drbdadm resume-io, which can cause a split brain.", "", ofCluster},
	{Unprotected, Warning, 3 * bootDelay, lasting, "Fix the cause before that node fails.", "", ofReport},
	{NodeFlapping, Warning, 0, lasting, "Check its cable, its switch port and its load. No guest starts or moves while it is lost.", "ssh SUBJECT journalctl -k -g Link", ofCluster},
	{LinkDown, Warning, IncidentDelay, transient, "Repair the link while the cluster uses the others.", "corosync-cfgtool -s", ofNode},
	{ClockWrong, Warning, bootDelay, transient, "Synchronize its clock.", "chronyc makestep || systemctl restart systemd-timesyncd", ofCluster},
	{BootConflict, Warning, defectDelay, lasting, "Disable these units before the node boots again. That stops no guest.", "", ofCluster},
	{ConfigOlder, Warning, defectDelay, lasting, "Activate the file with cman_tool version -r, or restore the active one. If a tool such as Puppet has replaced it, give that tool the active version too.", "", ofCluster},
	{OutageInactive, Warning, bootDelay, transient, "Fix the cause. Until then, a network outage stops the guests.", "", ofNode},
	{HeuristicFails, Notice, 0, lasting, "Repair what the heuristic tests.", "tail /var/log/cluster/qdiskd.log", ofNode},
	{NoSharedStorage, Notice, 0, lasting, "Install what is missing, or remove the storage from the configuration.", "", ofCluster},
	{Overcommitted, Notice, 0, lasting, "Move or shrink a VM, or add memory.", "clusvcadm --rebalance --dry-run", ofCluster},
	{AntiAffinity, Notice, 0, lasting, "Move one of the services.", "clusvcadm --rebalance --dry-run", ofCluster},
}

// kindOf rates an unknown code, which a later cmand may report, as a warning.
func kindOf(code Code) Kind {
	if i := slices.IndexFunc(Kinds, func(k Kind) bool { return k.Code == code }); i >= 0 {
		return Kinds[i]
	}
	return Kind{Code: code, Severity: Warning, Delay: defectDelay, scope: ofReport}
}
