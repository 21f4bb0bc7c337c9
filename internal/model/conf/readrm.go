package conf

import (
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/beevik/etree"
)

// maxFullName is the maximum length of a service name, including its type
// (docs/dev/rhcs/rgmanager.md, "Objects and names").
const maxFullName = 63

// manager reads <rm> (docs/dev/rhcs/rgmanager.md, "Configuration of the rm section").
func (r *reader) manager(rm *etree.Element, c *Config) {
	if rm == nil {
		return
	}
	r.ticks(rm, "status_poll_interval", time.Second, 1, &c.StatusPollInterval)
	r.ticks(rm, "inquorate_timeout", time.Second, 10, &c.InquorateTimeout)
	r.outageTimeout(rm, c)
	r.watchdogTimeout(rm, c)
	if r.flag(rm, "disabled", &c.Disabled); c.Disabled {
		r.warn(rm, "disabled", "the resource manager is disabled: no service is started or recovered until you remove the attribute")
	}
	r.flag(rm, "remember_state", &c.RememberState)
	r.flag(rm, "start_guard", &c.StartGuard)
	r.wholeSeconds(rm, "busy_timeout", &c.BusyTimeout)
	r.backups(rm, c)
	r.toggle(rm, consoleToggle, &c.OperatorConsole)
	r.toggle(rm, drbdToggle, &c.ManageDRBD)
	r.toggle(rm, guestShutdownToggle, &r.set.services["vm"].VM.Guest.StaysOff)
	c.Placement, c.Balance = r.placement(rm), r.balance(rm)
	var shutdown time.Duration
	if r.ticks(rm, "shutdown_timeout", time.Second, 1, &shutdown); shutdown > 0 {
		c.ShutdownTimeout, c.ShutdownTimeoutSet = shutdown, true
	}
	switch policy, given := attr(rm, "shutdown_policy"); policy {
	case ShutdownStop, ShutdownMigrate, ShutdownFreeze:
		c.ShutdownPolicy = policy
	default:
		if given {
			r.ignore(rm, "shutdown_policy", "shutdown_policy %q is ignored: expected stop, migrate or freeze", policy)
		}
	}
	for key, to := range map[string]*int{"max_starts": &c.Limits.Starts, "max_stops": &c.Limits.Stops, "max_migrations": &c.Limits.Migrations} {
		if n := *to; r.number(rm, key, to) && *to < 1 {
			r.ignore(rm, key, "%s %d is ignored: expected at least 1", key, *to)
			*to = n
		}
	}
	c.Limits.MigrationsSet = rm.SelectAttr("max_migrations") != nil
	r.faultRecovery(rm, c)
	r.defaultMemoryPath(rm)
	c.Memory = r.set.services["vm"].VM.Memory
	r.centralProcessing(rm, c)
	r.domains(r.one(rm, "failoverdomains"), c)
	shared := map[string]*etree.Element{} // the children of <resources>, keyed by full name
	if resources := r.one(rm, "resources"); resources != nil {
		for e := range resources.ChildElementsSeq() {
			name, _ := attr(e, "name")
			if full := e.Tag + ":" + name; shared[full] == nil {
				shared[full] = e
			}
		}
	}
	if changed := r.one(rm, "resource-defaults"); changed != nil {
		for e := range changed.ChildElementsSeq() {
			if svc, ok := r.set.services[e.Tag]; ok {
				r.set.services[e.Tag] = r.attributes(e, svc)
			}
		}
	}
	r.services(rm, shared, c)
	r.checkFaultFencing(rm, c)
}

func (r *reader) backups(rm *etree.Element, c *Config) {
	r.flag(rm, "backup_local", &c.BackupLocal)
	r.text(rm, "backup", &c.BackupDir)
	if c.BackupDir != "" && c.BackupDir[0] != '/' {
		r.warn(rm, "backup", "backup %q is not an absolute path; name a directory, or remove the attribute", c.BackupDir)
	}
	switch keep, given := attr(rm, "backup_keep"); { // "2w" must not delete all but two backups
	case isNumber(keep) && atoi(keep) > 0:
		c.BackupKeep = atoi(keep)
	case given:
		r.ignore(rm, "backup_keep", "backup_keep %q is ignored: expected a number of backups, at least 1; remove the attribute to keep all", keep)
	}
}

// faultRecovery reads the settings for faults that do not bring a node down, such as storage or uplink
// failures. The fault_timeout of <rm> becomes the default of all VMs.
func (r *reader) faultRecovery(rm *etree.Element, c *Config) {
	r.wholeSeconds(rm, "fault_timeout", &c.FaultTimeout)
	r.flag(rm, "fault_fencing", &c.FaultFencing)
	r.wholeSeconds(rm, "failback_delay", &c.FailbackDelay)
	r.set.services["vm"].VM.FaultTimeout = c.FaultTimeout
}

func (r *reader) checkFaultFencing(rm *etree.Element, c *Config) {
	timed := func(s Service) bool { return s.VM != nil && s.VM.FaultTimeout > 0 }
	if c.FaultFencing && c.FaultTimeout == 0 && !slices.ContainsFunc(c.Services, timed) {
		r.warn(rm, "fault_fencing", `fault_fencing has no effect without fault_timeout; add fault_timeout="60" to <rm> or to a <vm>`)
	}
}

// domains reads the failover domains. As in RHCS, a duplicate node or domain is ignored together with all
// later entries of its list. Domain names are case-insensitive
// (docs/dev/rhcs/rgmanager.md, "Failover domains and choice of node").
func (r *reader) domains(parent *etree.Element, c *Config) {
	seen := map[string]bool{}
	for _, e := range all(parent, "failoverdomain") {
		var d FailoverDomain
		r.text(e, "name", &d.Name)
		switch {
		case d.Name == "":
			r.ignore(e, "name", "failoverdomain without a name is ignored")
			continue
		case seen[strings.ToLower(d.Name)]:
			r.ignore(e, "name", "duplicate failoverdomain %q: it and all later domains are ignored", d.Name)
			return
		}
		seen[strings.ToLower(d.Name)] = true
		r.flag(e, "ordered", &d.Ordered)
		r.flag(e, "restricted", &d.Restricted)
		r.flag(e, "nofailback", &d.NoFailback)
		d.Members = r.domainMembers(e, d, c)
		c.Domains = append(c.Domains, d)
	}
}

func (r *reader) domainMembers(domain *etree.Element, d FailoverDomain, c *Config) []DomainMember {
	var members []DomainMember
	seen := map[string]bool{}
	for _, e := range domain.SelectElements("failoverdomainnode") {
		var m DomainMember
		r.text(e, "name", &m.Node)
		switch {
		case m.Node == "":
			r.ignore(e, "name", "failoverdomainnode of domain %q has no name and is ignored", d.Name)
			continue
		case seen[m.Node]:
			r.ignore(e, "name", "node %q is listed twice in domain %q: this entry and all later ones are ignored", m.Node, d.Name)
			return members
		case c.NodeByName(m.Node) == nil:
			r.warn(e, "name", "node %q of domain %q matches no clusternode; check the spelling", m.Node, d.Name)
		}
		seen[m.Node] = true
		if r.number(e, "priority", &m.Priority) && (m.Priority < 1 || m.Priority > 100) {
			r.ignore(e, "priority", "priority %d of node %q is treated as 0, the highest priority: expected 1 to 100", m.Priority, m.Node)
			m.Priority = 0
		}
		members = append(members, m)
	}
	return members
}

// services reads the vm and service elements of <rm>.
func (r *reader) services(rm *etree.Element, shared map[string]*etree.Element, c *Config) {
	most := 0
	for range rm.ChildElementsSeq() {
		most++
	}
	seen := make(map[string]*etree.Element, most)
	c.Services = slices.Grow(c.Services, most)
	for e := range rm.ChildElementsSeq() {
		switch e.Tag {
		case "vm", "service":
		case "failoverdomains", "resources", "resource-defaults", "events":
			continue
		default:
			r.warn(e, "", "<%s> directly in <rm> is ignored: expected <vm> or <service>", e.FullTag())
			continue
		}
		from := e
		if ref, ok := attr(e, "ref"); ok {
			if from = shared[e.Tag+":"+ref]; from == nil {
				r.ignore(e, "ref", "reference to nonexistent resource %q (type %s) is ignored", ref, e.Tag)
				continue
			}
		}
		svc := r.attributes(from, r.set.services[e.Tag])
		r.text(from, "name", &svc.Name)
		if from != e && svc.VM != nil {
			for _, a := range from.SelectElements("action") {
				r.action(a, svc.VM)
			}
		}
		r.unreadInService(e, from)
		r.inside(e, &svc)
		full := svc.FullName()
		svc.Resources = claims(nil, map[string]bool{}, e, shared)
		for _, name := range svc.Resources {
			if vm, ok := strings.CutPrefix(name, "vm:"); ok && name != full {
				svc.VMs = append(svc.VMs, vm)
			}
		}
		switch {
		case svc.Name == "":
			r.ignore(e, "name", "<%s> without a name is ignored", e.Tag)
			continue
		case seen[full] != nil:
			r.ignore(e, "name", "%s is defined twice: only the first is used", full)
			continue
		case len(full) > maxFullName:
			r.warn(e, "name", "name %s is too long: expected at most %d bytes", full, maxFullName)
		case strings.ContainsFunc(full, unicode.IsControl):
			r.fault(Unpushable, e, "name", "name %q contains a control character, which breaks status output and monitoring; rename the service", full)
		}
		seen[full] = e
		c.Services = append(c.Services, svc)
	}
	r.checkServices(c, seen)
}

// checkServices checks what the services say about each other and about domains. `seen` has their elements by full name.
func (r *reader) checkServices(c *Config, seen map[string]*etree.Element) {
	r.checkAntiAffinity(c, seen)
	r.checkStartOrder(c, seen)
	domains := map[string]bool{"": true}
	for _, d := range c.Domains {
		domains[strings.ToLower(d.Name)] = true
	}
	cycles := dependencyCycles(c.Services)
	for _, svc := range c.Services {
		e := seen[svc.FullName()]
		r.checkGuest(e, &svc)
		if !domains[strings.ToLower(svc.Domain)] {
			r.warn(e, "domain", "domain %q of %s does not exist: the service can run on any node", svc.Domain, svc.FullName())
		}
		if svc.Depend != "" && seen[svc.Depend] == nil {
			r.warn(e, "depend", "%s depends on %q, which does not exist", svc.FullName(), svc.Depend)
		}
		if circle := cycles[svc.FullName()]; circle != "" {
			r.warn(e, "depend", "%s depends on itself (%s): it never starts", svc.FullName(), circle)
		}
		switch strings.ToLower(svc.Recovery) {
		case "", "restart", "relocate", "disable", "restart-disable":
		default:
			r.ignore(e, "recovery", "recovery %q of %s is treated as restart: expected restart, relocate, disable or restart-disable", svc.Recovery, svc.FullName())
		}
	}
}

// attributes returns svc with the attributes of e applied
// (docs/dev/rhcs/rgmanager.md, "Virtual machines: attributes", "Failure, recovery policy, restart limits").
func (r *reader) attributes(e *etree.Element, svc Service) Service {
	r.text(e, "domain", &svc.Domain)
	r.flag(e, "autostart", &svc.Autostart)
	if v, ok := attr(e, "exclusive"); ok {
		r.exclusive(e, v, &svc.Exclusive)
	}
	r.text(e, "recovery", &svc.Recovery)
	given := r.number(e, "max_restarts", &svc.MaxRestarts)
	if given && svc.MaxRestarts < 0 {
		r.ignore(e, "max_restarts", "max_restarts %d is treated as no limit: expected at least 0", svc.MaxRestarts)
	}
	r.span(e, "restart_expire_time", &svc.RestartExpire)
	r.text(e, "depend", &svc.Depend)
	r.text(e, "depend_mode", &svc.DependMode)
	r.expect(e, "depend_mode", "hard|soft")
	if after, ok := attr(e, "after"); ok {
		svc.After = Predecessors(after)
	}
	r.number(e, "priority", &svc.Priority)
	r.text(e, "anti_affinity", &svc.AntiAffinity.Group)
	r.flag(e, "anti_affinity_strict", &svc.AntiAffinity.Strict)
	r.optOut(e, "backup", &svc.NoBackup)
	if svc.VM == nil {
		return svc
	}
	vm := *svc.VM
	for key, to := range map[string]*string{
		"xmlfile":           &vm.XMLFile,
		"path":              &vm.Path,
		"snapshot":          &vm.Snapshot,
		"migrate":           &vm.Migrate,
		"migrate_options":   &vm.MigrateOptions,
		"migration_mapping": &vm.Mapping,
		"use_virsh":         &vm.UseVirsh,
		"status_program":    &vm.StatusProgram,
		"hypervisor":        &vm.Hypervisor,
		"hypervisor_uri":    &vm.HypervisorURI,
		"migration_uri":     &vm.MigrationURI,
	} {
		r.text(e, key, to)
	}
	r.yes(e, "tunnelled", &vm.Tunnelled)
	r.yes(e, "no_kill", &vm.NoKill)
	r.number(e, "__max_failures", &vm.MaxFailures)
	if within := e.SelectAttr("__failure_expire_time"); within != nil {
		vm.FailureExpiry = Duration(within.Value)
	}
	r.wholeSeconds(e, "fault_timeout", &vm.FaultTimeout)
	r.convergence(e, &vm)
	r.optOut(e, "balance", &vm.NoBalance)
	r.guest(e, &vm.Guest)
	r.transport(e, &vm.Memory)
	vm.Memory.Direct = vm.Memory.Direct && !vm.Tunnelled
	svc.VM = &vm
	return svc
}

// exclusive reads the exclusive attribute, which is enabled by "yes" or a positive number
// (docs/dev/rhcs/rgmanager.md, "Exclusive services").
func (r *reader) exclusive(e *etree.Element, v string, to *int) {
	switch v {
	case "yes":
		*to = 1
	case "no":
		*to = 0
	default:
		r.number(e, "exclusive", to)
		if *to < 0 {
			r.ignore(e, "exclusive", "exclusive %d is treated as 0: expected at least 0", *to)
			*to = 0
		}
	}
}

// inside reads the children of a service. An <action> changes a VM's timeouts and intervals, and every
// other child is a resource (docs/dev/rhcs/rgmanager.md, "The resource tree").
func (r *reader) inside(e *etree.Element, svc *Service) {
	for c := range e.ChildElementsSeq() {
		if c.Tag != "action" {
			svc.Children = true
			continue
		}
		if svc.VM != nil {
			r.action(c, svc.VM)
		}
	}
}

// claims finds the resources of e and its descendants that may be active on only one node, and appends them
// to `names`: one entry for each ref, name, address or device attribute, such as fs:data and fs:/dev/sdb1.
// `seen` holds the same entries as a set.
func claims(names []string, seen map[string]bool, e *etree.Element, shared map[string]*etree.Element) []string {
	switch e.Tag {
	case "clusterfs", "netfs", "nfsexport", "nfsclient", "action":
	default:
		from := e
		if ref, ok := attr(e, "ref"); ok {
			names, from = append(names, e.Tag+":"+ref), shared[e.Tag+":"+ref]
			seen[e.Tag+":"+ref] = true
		}
		for _, key := range []string{"name", "address", "device"} {
			if v, ok := attr(from, key); ok && !seen[e.Tag+":"+v] {
				seen[e.Tag+":"+v] = true
				names = append(names, e.Tag+":"+v)
			}
		}
	}
	for c := range e.ChildElementsSeq() {
		names = claims(names, seen, c, shared)
	}
	return names
}

// action reads one <action>. For a status action, depth selects the check: 0 (the default), 10, or * for
// both.
func (r *reader) action(e *etree.Element, vm *VM) {
	set := func(key string, to *time.Duration) {
		d := *to
		if r.span(e, key, &d); d > 0 {
			*to = d
		} else if v, _ := attr(e, key); plainDuration.MatchString(v) {
			r.ignore(e, key, "%s %q is ignored: expected at least 1 second", key, v)
		}
	}
	name, _ := attr(e, "name")
	depth, _ := attr(e, "depth")
	switch name {
	case "start":
		set("timeout", &vm.StartTimeout)
	case "stop":
		var timeout time.Duration
		set("timeout", &timeout)
		if timeout > 0 {
			vm.StopTimeout, vm.StopTimeoutSet = timeout, true
		}
	case "migrate":
		var timeout time.Duration
		if set("timeout", &timeout); timeout > 0 {
			vm.MigrateTimeout, vm.MigrateTimeoutSet = timeout, true
		}
	case "status":
		if !slices.Contains([]string{"", "0", "10", "*"}, depth) {
			r.ignore(e, "depth", "depth %q is treated as 0: expected 0, 10 or *", depth)
		}
		if depth != "10" {
			set("interval", &vm.StatusInterval)
			set("timeout", &vm.StatusTimeout)
		}
		if depth == "10" || depth == "*" {
			set("interval", &vm.DeepInterval)
			set("timeout", &vm.DeepTimeout)
		}
	default:
		r.ignore(e, "name", "action %q of a VM is ignored: expected start, stop, status or migrate", name)
	}
}
