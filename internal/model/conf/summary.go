package conf

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/beevik/etree"
)

// summaries describes the whole configuration for Diff, in the order in which changes are listed.
func (d *Document) summaries() []summary {
	c, _ := d.Config()
	root := d.root()
	rm := root.SelectElement("rm")
	all := []summary{
		section(root, "cluster", property{key: "name", value: c.Name}, property{key: "config_version"}),
		section(root.SelectElement("cman"), "cman", property{key: "two_node", value: bit(c.TwoNode)}, property{key: "expected_votes", value: count(c.ExpectedVotes)},
			property{key: "cluster_id", value: strconv.FormatUint(uint64(c.ClusterID), 10)}, property{key: "transport", value: c.Transport},
			property{key: "broadcast", value: yes(c.Broadcast)}, property{key: "port", value: count(c.Port)}, property{key: "keyfile", value: c.KeyFile}, property{key: "admin_group", value: c.AdminGroup},
			property{key: "multicast addr", value: c.Multicast}, property{key: "multicast ttl", value: strconv.Itoa(c.TTL)},
			property{key: "stale_state", value: c.StaleState}, property{key: "altmulticast port", value: count(c.AltPort)}),
		section(root.SelectElement("totem"), "totem", append([]property{{key: "token", value: ms(c.Totem.Token)}, {key: "consensus", value: ms(c.Totem.Consensus)},
			{key: "secauth", value: yes(c.Totem.SecAuth)}, {key: "keyfile"}, {key: "netmtu", value: count(c.Totem.NetMTU)},
			{key: "rrp_mode", value: c.Totem.RRPMode}}, totemProperties(c.Totem.Extra)...)...),
		section(root.SelectElement("fence_daemon"), "fence_daemon", property{key: "post_join_delay", value: sec(c.FenceDaemon.PostJoinDelay)},
			property{key: "post_fail_delay", value: sec(c.FenceDaemon.PostFailDelay)}, property{key: "override_time", value: sec(c.FenceDaemon.OverrideTime)},
			property{key: "override_path", value: c.FenceDaemon.OverridePath}, property{key: "clean_start", value: bit(c.FenceDaemon.CleanStart)},
			property{key: "monitor_devices", value: bit(!c.FenceDaemon.NoMonitor)},
			property{key: "skip_undefined", value: bit(c.FenceDaemon.SkipUndefined)}, property{key: "agent_timeout", value: sec(c.FenceDaemon.AgentTimeout)}),
	}
	elements := byName(root.SelectElement("clusternodes"))
	for _, n := range c.Nodes {
		shown, hidden := fenceProperties(n)
		all = append(all, section(elements["clusternode:"+n.Name], "node "+n.Name, property{key: "name"}, property{key: "nodeid", value: count(int(n.ID))},
			property{key: "votes", value: strconv.Itoa(n.Votes)}, property{key: "altname", value: strings.Join(n.AltNames, " ")},
			property{key: "fence", value: shown, hidden: hidden}))
	}
	for _, f := range c.FenceDevices {
		all = append(all, summary{subject: "fencedevice " + f.Name, properties: deviceProperties(f.Attrs)})
	}
	all = append(all, section(rm, "rm", property{key: "status_poll_interval", value: sec(c.StatusPollInterval)},
		property{key: "inquorate_timeout", value: sec(c.InquorateTimeout)}, property{key: "max_starts", value: strconv.Itoa(c.Limits.Starts)}, property{key: "max_stops", value: strconv.Itoa(c.Limits.Stops)},
		property{key: "outage_timeout", value: sec(c.OutageTimeout)}, property{key: "watchdog_timeout", value: sec(c.WatchdogTimeout)}, property{key: "max_migrations", value: strconv.Itoa(c.Limits.Migrations)},
		property{key: "central_processing", value: bit(c.CentralProcessing)},
		property{key: "disabled", value: bit(c.Disabled)}, property{key: "remember_state", value: bit(c.RememberState)},
		property{key: "placement", value: c.Placement.policyText()}, property{key: "memory_reserve", value: c.Placement.reserveText()},
		property{key: "memory_overcommit", value: strconv.Itoa(100 + c.Placement.ExtraPercent)},
		property{key: "balance", value: cmp.Or(c.Balance.Mode, "off")}, property{key: "balance_threshold", value: strconv.Itoa(c.Balance.Threshold())},
		property{key: "fault_timeout", value: sec(c.FaultTimeout)}, property{key: "fault_fencing", value: bit(c.FaultFencing)},
		property{key: "failback_delay", value: sec(c.FailbackDelay)},
		property{key: "start_guard", value: bit(c.StartGuard)}, property{key: "busy_timeout", value: sec(c.BusyTimeout)}, consoleToggle.property(c.OperatorConsole),
		drbdToggle.property(c.ManageDRBD), property{key: "backup", value: c.BackupDir}, property{key: "backup_local", value: bit(c.BackupLocal)},
		property{key: "backup_keep", value: strings.TrimPrefix(strconv.Itoa(c.BackupKeep), "0")},
		property{key: "shutdown_policy", value: c.ShutdownPolicy}, property{key: "shutdown_timeout", value: c.shutdownTimeoutText()}))
	for _, fd := range c.Domains {
		var members []string
		for _, m := range fd.Members {
			members = append(members, m.Node+"="+strconv.Itoa(m.Priority))
		}
		all = append(all, summary{subject: "failoverdomain " + fd.Name, properties: []property{{key: "ordered", value: bit(fd.Ordered)},
			{key: "restricted", value: bit(fd.Restricted)}, {key: "nofailback", value: bit(fd.NoFailback)},
			{key: "nodes", value: strings.Join(members, " ")}}})
	}
	elements = byName(rm)
	for _, s := range c.Services {
		o := section(elements[s.FullName()], s.FullName(), s.properties()...)
		o.service = s.FullName()
		if e := elements[s.FullName()]; e != nil && s.Children {
			o.properties = append(o.properties, property{key: "resources", hidden: resources(e)})
		}
		all = append(all, o)
	}
	all = append(all, diskSummary(root.SelectElement("quorumd"))...)
	all = append(all, arbiterSummary(c.Arbiter)...)
	all = append(all, unread(root, "arbiter", "cman", "totem", "quorumd", "fence_daemon", "clusternodes", "fencedevices", "rm")...)
	return append(all, unread(rm, "failoverdomains", "vm", "service")...)
}

// totemProperties returns the numeric <totem> settings in the order of totemNumbers. `given` holds the
// settings from the file; any other setting has its default value, if there is one.
func totemProperties(given []Attr) []property {
	var props []property
	for _, number := range totemNumbers {
		w := property{key: number.key, value: count(number.own)}
		for _, a := range given {
			if a.Key == w.key {
				w.value = a.Value
			}
		}
		props = append(props, w)
	}
	return props
}

// section returns the summary of one element. Attributes that are not among the given properties are
// compared, but their values are not shown.
func section(e *etree.Element, subject string, props ...property) summary {
	if e != nil {
		for _, a := range e.Attr {
			if key := a.FullKey(); find(props, key) == nil {
				props = append(props, property{key: key, hidden: a.Value})
			}
		}
	}
	return summary{subject: subject, properties: props}
}

// byName indexes the children of parent by "tag:name", using ref as the name if it is set. The first of
// two duplicates wins.
func byName(parent *etree.Element) map[string]*etree.Element {
	m := map[string]*etree.Element{}
	if parent == nil {
		return m
	}
	for e := range parent.ChildElementsSeq() {
		name, _ := attr(e, "name")
		if ref, ok := attr(e, "ref"); ok {
			name = ref
		}
		if full := e.Tag + ":" + name; m[full] == nil {
			m[full] = e
		}
	}
	return m
}

func resources(service *etree.Element) string {
	var b strings.Builder
	for c := range service.ChildElementsSeq() {
		if c.Tag != "action" { // the timeouts of an action are separate properties
			b.WriteString(canonical(c))
		}
	}
	return b.String()
}

// unread summarizes the children of e, except those with the given tags. Their content is compared, but not
// shown.
func unread(e *etree.Element, but ...string) []summary {
	var all []summary
	if e == nil {
		return nil
	}
	for c := range e.ChildElementsSeq() {
		name := "<" + c.FullTag() + ">"
		switch i := slices.IndexFunc(all, func(o summary) bool { return o.subject == name }); {
		case slices.Contains(but, c.FullTag()):
		case i >= 0:
			all[i].properties[0].hidden += canonical(c)
		default:
			all = append(all, summary{subject: name, properties: []property{{key: "contents", hidden: canonical(c)}}})
		}
	}
	return all
}

// properties returns the properties of a service. Commands are compared but not shown, because they may
// hold secrets.
func (s Service) properties() []property {
	props := []property{{key: "name"}, {key: "ref"},
		{key: "domain", value: s.Domain}, {key: "autostart", value: bit(s.Autostart)}, {key: "exclusive", value: strconv.Itoa(s.Exclusive)},
		{key: "recovery", value: orDefault(s.Recovery, "restart")}, {key: "max_restarts", value: strconv.Itoa(s.MaxRestarts)},
		{key: "restart_expire_time", value: sec(s.RestartExpire)}, {key: "depend", value: s.Depend}, {key: "depend_mode", value: s.DependMode},
		{key: "anti_affinity", value: s.AntiAffinity.Group}, {key: "anti_affinity_strict", value: bit(s.AntiAffinity.Strict)},
		{key: "priority", value: strconv.Itoa(s.Priority)}, {key: "after", value: strings.Join(s.After, ",")}, {key: "backup", value: yes(!s.NoBackup)}}
	if vm := s.VM; vm != nil {
		props = append(props, property{key: "xmlfile", value: vm.XMLFile}, property{key: "path", value: vm.Path}, property{key: "snapshot", value: vm.Snapshot},
			property{key: "migrate", value: vm.Migrate}, property{key: "migrate_options", hidden: vm.MigrateOptions},
			property{key: "tunnelled", value: yes(vm.Tunnelled)}, property{key: "migration_mapping", value: vm.Mapping}, property{key: "use_virsh", value: vm.UseVirsh},
			property{key: "status_program", hidden: vm.StatusProgram}, property{key: "hypervisor", value: vm.Hypervisor},
			property{key: "hypervisor_uri", value: vm.HypervisorURI}, property{key: "migration_uri", value: vm.MigrationURI}, property{key: "no_kill", value: yes(vm.NoKill)},
			property{key: "__max_failures", value: strconv.Itoa(vm.MaxFailures)}, property{key: "__failure_expire_time", value: sec(vm.FailureExpiry)},
			property{key: "fault_timeout", value: sec(vm.FaultTimeout)}, property{key: "balance", value: yes(!vm.NoBalance)},
			property{key: "start timeout", value: sec(vm.StartTimeout)}, property{key: "stop timeout", value: sec(vm.StopTimeout)},
			property{key: "migrate timeout", value: vm.migrateTimeoutText()}, property{key: "migrate_auto_converge", value: yes(!vm.NoAutoConverge)},
			property{key: "migrate_max_downtime", value: strconv.FormatInt(vm.DowntimeLimit().Milliseconds(), 10)},
			property{key: "migration_transport", value: vm.Memory.Transport()}, property{key: "migration_network", value: vm.Memory.networkText()},
			property{key: "status interval", value: sec(vm.StatusInterval)}, property{key: "status timeout", value: sec(vm.StatusTimeout)},
			property{key: "deep status interval", value: sec(vm.DeepInterval)}, property{key: "deep status timeout", value: sec(vm.DeepTimeout)})
		props = append(props, vm.Guest.properties()...)
	}
	return props
}

// fenceProperties describes a node's fencing. `shown` lists the device names of each method. `hidden` holds
// the method names and the device arguments, which are compared but never displayed.
func fenceProperties(n Node) (shown, hidden string) {
	var methods []string
	report := func(devices []Device) string {
		var names []string
		for _, d := range devices {
			names = append(names, d.Name)
			for _, a := range d.Attrs {
				hidden += a.Key + "=" + a.Value + "\x00"
			}
		}
		return strings.Join(names, "+")
	}
	for _, m := range n.Fence {
		methods = append(methods, report(m.Devices))
		hidden += "method " + m.Name + "\x00"
	}
	if len(n.Unfence) > 0 {
		methods = append(methods, "unfence "+report(n.Unfence))
	}
	return strings.Join(methods, ", "), hidden
}

// plain lists the arguments that hold no secret in any fence agent.
const plain = "agent ipaddr ip ipport port plug action option delay lanplus ssl secure power_wait power_timeout login_timeout shell_timeout retry_on method"

func deviceProperties(attrs []Attr) []property {
	var props []property
	for _, a := range attrs {
		if hasWord(plain, a.Key) {
			props = append(props, property{key: a.Key, value: a.Value})
		} else {
			// The NUL distinguishes an empty value from a missing one.
			props = append(props, property{key: a.Key, hidden: a.Value + "\x00"})
		}
	}
	return props
}

func bit(b bool) string {
	if b {
		return "1"
	}
	return "0"
}

func yes(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

// count formats n. It returns "" for 0, which means that the value is not set.
func count(n int) string {
	if n == 0 {
		return ""
	}
	return strconv.Itoa(n)
}

func ms(d time.Duration) string  { return count(int(d / time.Millisecond)) }
func sec(d time.Duration) string { return strconv.FormatInt(int64(d/time.Second), 10) }

func orDefault(s, otherwise string) string {
	if s == "" {
		return otherwise
	}
	return s
}

// shutdownTimeoutText is empty for the default, which differs from the same number in cluster.conf.
func (c *Config) shutdownTimeoutText() string {
	if !c.ShutdownTimeoutSet {
		return ""
	}
	return sec(c.ShutdownTimeout)
}
