package conf

var clusterRules = []Rule{
	{Element: "cluster", Meaning: "The root element.",
		Children: "cman uidgid totem quorumd arbiter fence_daemon fence_xvmd dlm gfs_controld group logging clusternodes fencedevices rm clvmd",
		Attrs: []Attribute{
			{"name", Text, "", "", "Cluster name, at most 15 bytes. Nodes join only a cluster of the same name. The name of a running cluster cannot be changed.", RHCS},
			{"config_version", Number, "", "", "Configuration version. An update must have a higher version than the active configuration. A non-numeric value is treated as 0.", RHCS},
			{"alias", Text, "", "", "Descriptive name. It has no effect.", RHCS},
		}},
	{Element: "cman", In: "cluster", Meaning: "Quorum and network settings.", Children: "multicast altmulticast",
		Attrs: []Attribute{
			{"two_node", Flag, "", "0", "Lets one node of a two-node cluster keep quorum. After a network split, fencing decides which node survives. Requires exactly two nodes with one vote each.", RHCS},
			{"expected_votes", Number, "votes", "", "Total votes when all nodes are up; quorum is more than half of this. The default is the sum of all nodes' votes. " +
				"The value rises automatically if the members have more votes. Only an update or cman_tool expected lowers it; a node that leaves or fails does not. " +
				"If it is so low that two partitions could both be quorate, cmand waits for a majority or for cman_tool expected.", RHCS},
			{"quorum_dev_poll", Number, "ms", "", "How long a node keeps the quorum disk's votes after its last heartbeat; at least the token. The default outlasts a path failover of 30 s. A value that you set also lengthens the safety timeouts.", RHCS},
			{"stale_state", "wait|warn", "", "", "What nodes do that gain quorum while absent nodes may have a newer cluster.conf, service settings or VM records. " +
				"With wait, they start nothing until those nodes join or you run cman_tool expected -e 1. With warn, they log a warning and continue. The default is wait with a quorum device, and warn with two_node.", Extension},
			{"cluster_id", Number, "", "", "Numeric ID that distinguishes the cluster on the network. By default it is derived from the name.", RHCS},
			{"hash_cluster_id", YesNo, "", "yes", "Derive the ID from the name as RHEL 6 did; with no, as RHEL 5 did. Only yes and on enable this.", RHCS},
			{"port", Number, "UDP port", "5405", "Port that corosync uses on the first link.", RHCS},
			{"transport", "udp|udpb|udpu|rdma", "", "", "Cluster transport: multicast (udp), broadcast (udpb) or unicast (udpu). It applies only if secauth is off and no node has an altname. " +
				"In all other cases corosync uses knet.", RHCS},
			{"broadcast", YesNo, "", "no", "Accepted for compatibility. The value yes conflicts with any transport other than udpb, and has no other effect.", RHCS},
			{"keyfile", Text, "", "", "File containing the corosync authentication and encryption key. The default is the authkey file that ccs_tool genkey creates next to cluster.conf; without it, the key is derived from the cluster name. The file must be identical on all nodes. ccs_tool genkey replaces the key of a running cluster. Stop all nodes before any other change, because corosync reads the file at startup.", RHCS},
			{"admin_group", Text, "", "", "Group whose members can administer the cluster like root. They can read and change the configuration, including passwords and programs that run as root, " +
				"change votes and membership, fence nodes and acknowledge fencing. By default only root can.", Extension},
		},
		Other: unreadNames("cman")},
	{Element: "multicast", In: "cman", Meaning: "Multicast settings of the cluster network.",
		Attrs: []Attribute{
			{"addr", Text, "", "", "Multicast address. By default it is derived from the cluster ID.", RHCS},
			{"port", Number, "UDP port", "5405", "Overrides the port attribute of cman.", RHCS},
			{"ttl", Number, "hops", "1", "Time to live of multicast packets, 0 to 255.", RHCS},
		},
		Other: unreadNames("multicast")},
	{Element: "altmulticast", In: "cman", Meaning: "Settings of the redundant link.",
		Attrs: []Attribute{
			{"port", Number, "UDP port", "", "Port on the redundant link. The default is the port of the first link.", RHCS},
		},
		Other: unreadNames("altmulticast")},
	{Element: "totem", In: "cluster", Meaning: "Settings of corosync's membership protocol.", Children: "interface",
		Attrs: []Attribute{
			{"token", Number, "ms", "10000", "How long a node can be unreachable before it is declared failed; minimum 150. Network interruptions of up to 70% of this time are tolerated; with two links, that requires a token of at least 3000.", RHCS},
			{"consensus", Number, "ms", "", "How long the remaining nodes wait to agree on a new membership; not less than join. The default is a fifth of the token (200 to 2000) for two nodes, and 1.2 times the token for more.", RHCS},
			{"secauth", YesNo, "", "yes", "Authenticate and encrypt cluster traffic. An update with a value that is not a boolean is refused.", RHCS},
			{"keyfile", Text, "", "", "Corosync key file, used if cman has no keyfile.", RHCS},
			{"netmtu", Number, "bytes", "", "MTU of the cluster network, including headers; minimum 576. By default corosync discovers it, which fails if the network silently drops large packets. An update that raises it above the MTU of a member's interface is refused. At startup cmand uses the smaller of the two and logs a warning.", RHCS},
			{"rrp_mode", "none|passive|active", "", "", "How redundant links are used: one at a time (passive, the default), or both for every packet (active).", RHCS},
			{"token_retransmits_before_loss_const", Number, "", "10", "How many times the token is retransmitted before it is declared lost.", RHCS},
			{"token_retransmit", Number, "ms", "", "Token retransmit interval; minimum 30. By default the retransmissions are spread over the token timeout.", RHCS},
			{"hold", Number, "ms", "", "How long the token is held when there is nothing to send. The default is 80% of token_retransmit.", RHCS},
			{"join", Number, "ms", "50", "How long to wait for join messages while a membership forms; minimum 30.", RHCS},
			{"send_join", Number, "ms", "0", "Maximum random delay before a join message is sent, for large clusters.", RHCS},
			{"merge", Number, "ms", "200", "Interval between checks for other partitions while the cluster is idle; minimum 30.", RHCS},
			{"downcheck", Number, "ms", "1000", "Interval between checks of an interface that is down; minimum 30.", RHCS},
			{"fail_recv_const", Number, "rotations", "2500", "Token rotations without an expected message before a new membership is formed.", RHCS},
			{"seqno_unchanged_const", Number, "rotations", "30", "Token rotations without any message before the token is held.", RHCS},
			{"heartbeat_failures_allowed", Number, "", "0", "Missed heartbeats after which a node is declared failed, ahead of the token timeout. 0 disables heartbeats.", RHCS},
			{"max_network_delay", Number, "ms", "50", "Longest expected packet delay, used for heartbeats; minimum 30.", RHCS},
			{"window_size", Number, "messages", "50", "Maximum number of messages per token rotation, up to 1000.", RHCS},
			{"max_messages", Number, "messages", "17", "Maximum number of messages from one node per token rotation, up to 1000.", RHCS},
			{"miss_count_const", Number, "rotations", "5", "Token rotations before a missing message is retransmitted.", RHCS},
		},
		Other: unreadNames("totem")},
	{Element: "quorumd", In: "cluster", Meaning: "A quorum disk: a shared device whose votes go to one partition. It replaces two_node and needs node IDs from 1 to 16. See qdisk(5).", Children: "heuristic",
		Attrs: []Attribute{
			{"label", Text, "", "", "Label that mkqdisk wrote. All block devices are searched for it. It overrides device.", RHCS},
			{"device", Text, "", "", "Path of the disk, the same on all nodes.", RHCS},
			{"votes", Number, "votes", "", "Votes of the disk. The default is one less than the number of nodes, so that a single node can keep quorum.", RHCS},
			{"interval", Number, "s", "", "Time between heartbeats; at most a quarter of the token is used. The default is 1, or a tenth of the token if that is less.", RHCS},
			{"tko", Number, "cycles", "", "Missed heartbeats after which a node is down; minimum 3. The default fills just under half of the token, and is at least 4.", RHCS},
			{"tko_up", Number, "cycles", "", "Heartbeats after which another node is shown as up. The default is a third of tko, and at least 2.", RHCS},
			{"upgrade_wait", Number, "cycles", "2", "How long a node needs a sufficient score before it can become master.", RHCS},
			{"master_wait", Number, "cycles", "", "Time without a master after which a node takes that role; more than tko_up. The default is half of tko. Failover does not wait for it.", RHCS},
			{"min_score", Number, "", "0", "Score that a node needs to count the disk's votes. 0 means more than half of the heuristics' total.", RHCS},
			{"master_wins", Flag, "", "0", "The master's partition wins a split even against a larger one. Between equal partitions it always wins. Ignored if there are heuristics.", RHCS},
			{"reboot", Flag, "", "1", "Reset a node whose score falls below min_score.", RHCS},
			{"allow_kill", Flag, "", "0", "The master removes a member whose heartbeat has stopped, so that it is fenced. The default of RHCS was 1.", RHCS},
			{"io_timeout", Flag, "", "0", "Reset a node that cannot access the disk for interval times tko.", RHCS},
			{"paranoid", Flag, "", "0", "Reset a node on which one cycle takes longer than interval times tko.", RHCS},
			{"max_error_cycles", Number, "cycles", "0", "Consecutive I/O errors after which a node gives up the disk's votes until the disk works again. With 0, quorum_dev_poll decides.", RHCS},
			{"stop_cman", Flag, "", "0", "Do not join the cluster if the disk cannot be found.", RHCS},
			{"cman_label", Text, "", "", "Name that clustat and cman_tool show instead of the path.", RHCS},
			{"status_file", Text, "", "", "File that receives the state after each cycle; - is the log.", RHCS},
			{"scheduler", "rr|fifo|other", "", "rr", "Scheduling policy of qdiskd.", RHCS},
			{"priority", Number, "", "1", "Real-time priority from 1 to 99; with the scheduler other, a nice value.", RHCS},
		},
		Other: unreadNames("quorumd")},
	{Element: "heuristic", In: "quorumd", Meaning: "A periodic test of whether a node is fit to run services; at most ten.",
		Attrs: []Attribute{
			{"program", Text, "", "", "Shell command, run as root. Exit status 0 is success. The heuristic is down at once if the command outlasts tko - 1 cycles of the disk, or 3 s if that is longer.", RHCS},
			{"score", Number, "", "1", "Points that the node has while the heuristic is up.", RHCS},
			{"interval", Number, "s", "", "Time between runs. The default is 1 to 5, depending on the command's time limit.", RHCS},
			{"tko", Number, "runs", "", "Consecutive failures after which the heuristic is down. The default fills the command's time limit.", RHCS},
		}},
	arbiterRule,
}

var nodeRules = []Rule{
	{Element: "clusternodes", In: "cluster", Meaning: "The list of cluster nodes.", Children: "clusternode"},
	{Element: "clusternode", In: "clusternodes", Meaning: "A cluster node.", Children: "fence unfence altname multicast",
		Attrs: []Attribute{
			{"name", Text, "", "", "Unique host name or address on the cluster network. It must not resolve to a loopback address.", RHCS},
			{"nodeid", Number, "", "", "Unique node ID, 1 to 65535. If no node has one, the nodes are numbered in file order.", RHCS},
			{"votes", Number, "votes", "1", "Quorum votes of the node, 0 to 255.", RHCS},
		},
		Other: "weight"},
	{Element: "altname", In: "clusternode", Meaning: "The node's name on a redundant link. If only some nodes have an altname, no node can start.",
		Attrs: []Attribute{
			{"name", Text, "", "", "Host name or address on the redundant link.", RHCS},
		},
		Other: unreadNames("altname")},
}

var fenceRules = []Rule{
	{Element: "fence", In: "clusternode", Meaning: "How to fence the node after a failure. Its services are not recovered until fencing succeeds.", Children: "method"},
	{Element: "method", In: "fence", Meaning: "A fence method. Up to eight methods are tried in order. A method succeeds if all its devices succeed.", Children: "device",
		Attrs: []Attribute{
			{"name", Text, "", "", "Method name, unique within the node.", RHCS},
		}},
	{Element: "unfence", In: "clusternode", Meaning: "Restores the node's access to storage. The devices run in order once after each boot. The node runs no services until all of them succeed.", Children: "device"},
	{Element: "device", In: "method unfence", Meaning: "One call of a fence agent; at most eight per list.",
		Attrs: []Attribute{
			{"name", Text, "", "", "Name of the fencedevice to use. All other attributes are passed to its agent, before those of the fencedevice.", RHCS},
		},
		Other: "*"},
	{Element: "fencedevices", In: "cluster", Meaning: "The list of fence devices.", Children: "fencedevice"},
	{Element: "fencedevice", In: "fencedevices", Meaning: "A fence device, such as a BMC or a PDU.",
		Attrs: []Attribute{
			{"name", Text, "", "", "Unique device name.", RHCS},
			{"agent", Text, "", "", "Fence agent, such as fence_ipmilan. All other attributes except name are passed to it.", RHCS},
		},
		Other: "*"},
	{Element: "fence_daemon", In: "cluster", Meaning: "Fencing delays and policies.",
		Attrs: []Attribute{
			{"post_join_delay", Number, "s", "6", "How long a newly formed cluster waits for missing nodes before fencing them.", RHCS},
			{"post_fail_delay", Number, "s", "0", "Delay between a node's failure and fencing.", RHCS},
			{"override_time", Number, "s", "3", "Delay before fencing is retried after all methods failed; at least one second is used.", RHCS},
			{"override_path", Text, "", "/var/run/cluster/fenced_override", "Named pipe to which fence_ack_manual writes the name of a node that awaits fencing. It is created after the first failed attempt.", RHCS},
			{"clean_start", Flag, "", "0", "Disables startup fencing. This risks split brain, because a missing node may still run VMs.", RHCS},
			{"skip_undefined", Flag, "", "0", "When the cluster forms, assume that a missing node without a fence method is powered off.", RHCS},
			{"agent_timeout", Number, "s", "120", "Timeout for one call of a fence agent, in addition to the delays and timeouts in its own attributes.", Extension},
			{"monitor_devices", Flag, "", "1", "Query the status of each node's fence devices from another node every hour, and within five minutes of a change or a failed query. The protection report shows the result.", Extension},
		},
		Other: unreadNames("fence_daemon")},
}

var rmRules = []Rule{
	{Element: "rm", In: "cluster", Meaning: "The resource manager: services, VMs and their placement.", Children: "*",
		Attrs: []Attribute{
			{"disabled", Flag, "", "0", "Do not start or recover any service. Membership and fencing still work. Services stay locked, as with clusvcadm -l, until an update removes the attribute.", RHCS},
			{"status_poll_interval", Number, "s", "10", "Polling interval for running VMs and services; minimum 1. A VM that exits is detected immediately.", RHCS},
			{"central_processing", Flag, "", "0", "Enables soft dependencies; see depend_mode. Event scripts and priorities among exclusive services are not supported.", RHCS},
			{"log_level", Number, "", "", "Lowest syslog priority in rgmanager's log, from 0 (emerg) to 7 (debug). Overrides the logging element.", RHCS},
			{"log_facility", Text, "", "", "Syslog facility of rgmanager's log. Overrides the logging element.", RHCS},
			{"inquorate_timeout", Number, "s", "60", "Time after quorum loss at which a node that still runs a VM resets itself. VMs that libvirt has not stopped are killed after half of this time.", Extension},
			{"max_starts", Number, "VMs", "4", "Maximum concurrent starts per node.", Extension},
			{"max_stops", Number, "VMs", "8", "Maximum concurrent stops per node.", Extension},
			{"max_migrations", Number, "VMs", "", "Maximum concurrent migrations to or from a node. By default the limit is 2, and a VM with at most 1 GiB of memory counts as half.", Extension},
			{"migration_transport", "ssh|tcp|tls", "", "ssh", "How a live migration sends the guest's memory. With tcp or tls, the two QEMUs connect directly on migration_network, in one stream, to a TCP port from 49152 to 49215. " +
				"With tcp, anyone on that network can read and change the memory. tls needs libvirt's certificates in /etc/pki/qemu, valid for the node's name. libvirt is always controlled over SSH.", Extension},
			{"migration_network", Text, "", "", "Private network for the transports tcp and tls, such as 10.0.5.0/24. Every node needs an address in it.", Extension},
			{"placement", "count|memory", "", "count", "How a node is chosen within the failover domain. With count, it is the node with the fewest services. " +
				"With memory, it is the node whose memory will be least full, and a VM that fits on no node waits until there is room.", Extension},
			{"memory_reserve", Number, "MiB", "", "Memory of each node that is not available to VMs. The default is 10% of the node's memory, at most 4096.", Extension},
			{"memory_overcommit", Number, "percent", "100", "How much of a node's memory, after the reserve, can be allocated to VMs; 100 to 1000.", Extension},
			{"shutdown_policy", "stop|migrate|freeze", "", "stop", "What happens to a node's services when the host shuts down or reboots. With stop, they are stopped and then started on other nodes. " +
				"With migrate, VMs are live-migrated and return when the node rejoins; whatever cannot move in time is stopped. " +
				"With freeze, they are stopped and frozen, and start again on the same node when it rejoins.", Extension},
			{"remember_state", Flag, "", "0", "Keep the enabled, disabled, frozen, drained and locked states when all nodes reboot. Otherwise autostart decides after a cold start.", Extension},
			{"shutdown_timeout", Number, "s", "", "Time allowed for the migrations of the migrate shutdown policy and of fault_fencing. Services that remain after it are stopped. Without the attribute, the time is 300 s, and it is extended while migrations continue. A host shutdown extends it to at most 25 minutes, because systemd forces the shutdown after 30.", Extension},
			{"fault_timeout", Number, "s", "0", "Time after which a VM is moved off a node that is unfit for it, counted while another node is fit. " +
				"After a network fault the VM is live-migrated. After storage errors that reach the guest, it is destroyed and restarted on the other node. " +
				"A guest that its watchdog paused is restarted. Nothing is done if no node is fit or the storage is full. 0 means never. Values below 30 act as 30, because the nodes notice a common fault at different times.", Extension},
			{"fault_fencing", Flag, "", "0", "Extends fault_timeout to disk requests that hang and to a QEMU that cannot be destroyed. The node's healthy VMs are migrated, " +
				"and then the node is fenced. Nodes are fenced one at a time, and never at the cost of quorum or of a guest that has nowhere to go.", Extension},
			{"failback_delay", Number, "s", "0", "Time for which a node that failed must be a member before services fail back to it. The time also begins when its storage or uplink works again.", Extension},
		},
		Other: "status_child_max transition_throttling statusmax"},
	{Element: "failoverdomains", In: "rm", Meaning: "The list of failover domains.", Children: "failoverdomain"},
	{Element: "failoverdomain", In: "failoverdomains", Meaning: "A set of nodes that services prefer or are restricted to.", Children: "failoverdomainnode",
		Attrs: []Attribute{
			{"name", Text, "", "", "Domain name, case-insensitive.", RHCS},
			{"ordered", Flag, "", "0", "Use the node priorities. A service fails back when a node with a higher priority rejoins.", RHCS},
			{"restricted", Flag, "", "0", "Run the domain's services only on its nodes.", RHCS},
			{"nofailback", Flag, "", "0", "Do not move a running service when a preferred node rejoins.", RHCS},
		}},
	{Element: "failoverdomainnode", In: "failoverdomain", Meaning: "A member of the domain. A duplicate entry and all entries after it are ignored.",
		Attrs: []Attribute{
			{"name", Text, "", "", "Exact name of a clusternode.", RHCS},
			{"priority", Number, "", "0", "Priority from 1 (highest) to 100 (lowest). A missing or out-of-range value ranks above 1.", RHCS},
		}},
	{Element: "resources", In: "rm", Meaning: "Definitions of VMs, services and resources for use with ref. They run only where they are referenced.", Children: "*", Other: "*"},
	{Element: "resource-defaults", In: "rm", Meaning: "A vm or service element here sets the default attributes of all elements of that type.", Children: "*", Other: "*"},
	{Element: "service", In: "rm", Meaning: "A group of resources that run together on one node.", Children: "*",
		Attrs: serviceAttributes, Other: "nfslock nfs_client_cache"},
	{Element: "vm", In: "rm", Meaning: "A virtual machine. A VM with child resources cannot be migrated.", Children: "*",
		Attrs: append(serviceAttributes[:len(serviceAttributes):len(serviceAttributes)], vmAttributes...)},
	{Element: "action", In: "vm", Meaning: "Overrides the timeout or interval of a VM operation.",
		Attrs: []Attribute{
			{"name", "status|start|stop|migrate", "", "", "The operation. Other names are ignored.", RHCS},
			{"depth", "0|10|*", "", "", "Status check level: 0 (the default) queries libvirt, 10 also runs status_program, and * selects both.", RHCS},
			{"timeout", Time, "", "", "Timeout of the operation. The defaults are 300 s for start, 120 s for stop, 10 s for status and 20 s for status at depth 10. By default a migration has no timeout while it makes progress. During a start or stop, an unresponsive libvirt is retried until the timeout. A VM that is still running after the stop timeout is destroyed; that can take another 60 s, or 20 s if libvirt is still unresponsive.", RHCS},
			{"interval", Time, "", "", "Interval between status checks. The default is 30 s, or 60 s at depth 10.", RHCS},
		}},
}

var serviceAttributes = []Attribute{
	{"name", Text, "", "", "Unique name; for a VM, the name shown by virsh list. At most 63 bytes including the vm: or service: prefix.", RHCS},
	{"ref", Text, "", "", "Name of a definition of the same type in resources. Replaces all other attributes.", RHCS},
	{"domain", Text, "", "", "Failover domain. Without one, all nodes are equally eligible.", RHCS},
	{"autostart", Flag, "", "1", "Start the service automatically. With 0, it stays disabled until you run clusvcadm -e.", RHCS},
	{"exclusive", Number, "", "0", "With yes or a positive number, the service does not share its node with other services.", RHCS},
	{"recovery", "restart|relocate|disable|restart-disable", "", "", "Recovery policy after a failure. With restart (the default), the service is restarted in place, and relocated after max_restarts. With relocate, it is started on another node. With disable, it is disabled. With restart-disable, it is restarted in place, and disabled after max_restarts.", RHCS},
	{"max_restarts", Number, "", "0", "Maximum number of restarts in place within restart_expire_time. 0 means no limit.", RHCS},
	{"restart_expire_time", Time, "", "0", "Time after which a restart no longer counts toward max_restarts. 0 means never.", RHCS},
	{"depend", Text, "", "", "Full name of a service that must be running first, such as vm:db.", RHCS},
	{"depend_mode", "hard|soft", "", "hard", "The service starts only while its dependency runs. With soft and central_processing, it then keeps running without the dependency. Otherwise it is stopped when the dependency stops, fails, restarts or relocates, but not when the dependency is live-migrated.", RHCS},
	{"priority", Number, "", "0", "Services with lower values go first when they compete for a start slot, a migration slot or memory.", RHCS},
	{"anti_affinity", Text, "", "", "Name of a group whose services run on different nodes whenever possible. This outranks the preferences of a failover domain, but not its restriction.", Extension},
	{"anti_affinity_strict", Flag, "", "0", "Leave a service of the group stopped rather than let it share a node with another. If one member sets this, it applies to the whole group.", Extension},
}

var vmAttributes = []Attribute{
	{"xmlfile", Text, "", "", "File containing the libvirt domain XML, used if libvirt has no definition. It is rarely needed, because cmand copies definitions between nodes.", RHCS},
	{"path", Text, "", "", "Colon-separated list of directories to search for the domain XML.", RHCS},
	{"migrate", "live|pause", "", "live", "Whether the VM keeps running (live) or is paused during migration.", RHCS},
	{"migrate_options", Text, "", "", "Options of virsh migrate, such as --bandwidth 100, --parallel (four streams) or --parallel-connections 8 (1 to 16). An unsupported option makes the migration fail.", RHCS},
	{"migrate_max_downtime", Number, "ms", "2000", "Longest pause that a live migration may plan for its switchover. The allowed pause starts at 300 ms and rises only for a busy guest; see Migrations in cmand(8).", Extension},
	{"migrate_auto_converge", YesNo, "", "yes", "Throttle the CPUs of a guest that changes its memory too quickly for a live migration.", Extension},
	{"fault_timeout", Number, "s", "", "Overrides fault_timeout of the rm element for this VM. 0 means never.", Extension},
	{"migration_transport", "ssh|tcp|tls", "", "", "Overrides migration_transport of the rm element for this VM.", Extension},
	{"migration_mapping", Text, "", "", "Host names to use for migration, as a comma-separated list of member:name pairs.", RHCS},
	{"migration_uri", Text, "", "auto", "Libvirt URI of the target node, with %s for its name. For qemu+ssh, the user, port, keyfile and no_verify are used; other settings come from the SSH configuration.", RHCS},
	{"tunnelled", YesNo, "", "no", "Send the guest's memory through SSH, whatever migration_transport says.", RHCS},
	{"no_kill", YesNo, "", "no", "Do not destroy a VM that fails to shut down in time. The stop fails instead.", RHCS},
	{"snapshot", Text, "", "", "Directory for saved VM state. If set, a stop saves the VM there instead of shutting it down, and a start restores it.", RHCS},
	{"status_program", Text, "", "", "Shell command for an additional health check. The VM is considered running only if the command succeeds.", RHCS},
	{"use_virsh", Text, "", "", "Must be 1 or unset, because only libvirt is supported. With any other value the VM does not start.", RHCS},
	{"hypervisor", "auto|qemu|xen", "", "auto", "Only QEMU is supported. With xen, the VM does not start.", RHCS},
	{"hypervisor_uri", Text, "", "auto", "URI of the local libvirt instance that runs the VM; auto means qemu:///system. Only VMs on qemu:///system can be migrated.", RHCS},
}
