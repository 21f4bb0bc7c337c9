package resource

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"net"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"fangnetz/internal/model/conf"
)

// heartbeatRoot is the directory in which Debian's resource-agents package installs the OCF agents.
const heartbeatRoot = "/usr/lib/ocf"

// heartbeat describes how an OCF agent implements an RHCS resource type
// (docs/dev/rhcs/services.md, "Debian 12 today"). The Go type is named after the default OCF provider.
type heartbeat struct {
	agent    string
	provider string // OCF provider; empty means "heartbeat"
	depth    int    // depth of the agent's monitor action
	// names maps attributes of the RHCS type to parameters of the OCF agent.
	names map[string]string
	// more returns the agent parameters that are computed instead of copied from an attribute. It may be nil.
	more func(t *task) ([]conf.Attr, error)
	// also is a function that returns further agents, which start after this one and stop before it. It may
	// be nil.
	also func(t *task) []heartbeat
	// cannot is the list of attributes that the agent does not support. A resource that sets one of them is
	// refused.
	cannot []string
}

func (h heartbeat) String() string { return "ocf:" + cmp.Or(h.provider, "heartbeat") + ":" + h.agent }

var heartbeats = map[string]heartbeat{
	"mysql":      {agent: "mysql", names: map[string]string{"config_file": "config"}, more: mysql},
	"postgres-8": {agent: "pgsql", names: map[string]string{"postmaster_user": "pgdba", "config_file": "config", "shutdown_wait": "stop_escalate"}, more: postgres},
	"named": {agent: "named", names: map[string]string{"config_file": "named_config", "named_options": "named_options"},
		more: named, cannot: []string{"named_sdb"}},
	"openldap": {agent: "slapd", names: map[string]string{"config_file": "config", "url_list": "services", "slapd_options": "parameters",
		"shutdown_wait": "stop_escalate"}, more: func(*task) ([]conf.Attr, error) {
		// Without a user, slapd runs as root, and its files become owned by root.
		name := account("ldap", "openldap")
		return []conf.Attr{{Key: "user", Value: name}, {Key: "group", Value: name}}, nil
	}},
	"lvm": {agent: "LVM-activate", names: map[string]string{"vg_name": "vgname", "lv_name": "lvname"},
		more: func(*task) ([]conf.Attr, error) {
			return []conf.Attr{{Key: "vg_access_mode", Value: "system_id"}}, nil
		}},
	"nfsserver": {agent: "nfsserver", more: func(t *task) ([]conf.Attr, error) {
		return []conf.Attr{{Key: "nfs_shared_infodir", Value: filepath.Join(t.attr("path"), t.attr("nfspath"))},
			{Key: "nfs_ip", Value: strings.Join(t.call.Addresses, ",")}}, nil
	}},
	"nfsclient":   {agent: "exportfs", names: map[string]string{"path": "directory"}, more: exported},
	"oracledb":    {agent: "oracle", names: oracleNames, also: func(t *task) []heartbeat { return listeners(cmp.Or(t.attr("listener_name"), "LISTENER")) }},
	"orainstance": {agent: "oracle", names: oracleNames, also: func(t *task) []heartbeat { return listeners(t.attr("listeners")) }},
	"SAPInstance": {agent: "SAPInstance", names: same("InstanceName DIR_EXECUTABLE DIR_PROFILE START_PROFILE START_WAITTIME AUTOMATIC_RECOVER " +
		"PRE_START_USEREXIT POST_START_USEREXIT PRE_STOP_USEREXIT POST_STOP_USEREXIT")},
	"SAPDatabase": {agent: "SAPDatabase", names: same("SID DIR_EXECUTABLE DBTYPE NETSERVICENAME DBJ2EE_ONLY JAVA_HOME STRICT_MONITORING " +
		"AUTOMATIC_RECOVER DIR_BOOTSTRAP DIR_SECSTORE DB_JARS PRE_START_USEREXIT POST_START_USEREXIT PRE_STOP_USEREXIT POST_STOP_USEREXIT")},
}

var oracleNames = map[string]string{"name": "sid", "home": "home", "user": "user"}

// listeners returns an agent for each of the space-separated Oracle listeners. Clients cannot reach the
// database without a listener.
func listeners(names string) []heartbeat {
	var all []heartbeat
	for name := range strings.FieldsSeq(names) {
		all = append(all, heartbeat{agent: "oralsnr", names: oracleNames, more: func(t *task) ([]conf.Attr, error) {
			return []conf.Attr{{Key: "listener", Value: name}, {Key: "tns_admin", Value: t.attr("tns_admin")}}, nil
		}})
	}
	return all
}

func same(names string) map[string]string {
	m := map[string]string{}
	for name := range strings.FieldsSeq(names) {
		m[name] = name
	}
	return m
}

// account returns the first of the user names that exists on this host, or "". Distributions run the same
// server under different names.
func account(names ...string) string {
	for _, name := range names {
		if _, err := user.Lookup(name); err == nil {
			return name
		}
	}
	return ""
}

// words joins the whitespace-separated words of its arguments with single spaces.
func words(all ...string) string { return strings.Join(strings.Fields(strings.Join(all, " ")), " ") }

// named returns the parameters for the OCF named agent. The parameters let a host run several servers: each
// has its own pid file and is stopped by a signal, because rndc(8) would stop whichever server owns the
// control port. The status check queries the service's first address, because the server may not listen on
// the host's own address.
func named(t *task) ([]conf.Attr, error) {
	if t.call.Action == "start" { // the agent does not create directories below /run
		if err := os.MkdirAll(filepath.Dir(t.pidFile()), 0o755); err != nil {
			return nil, t.refuse(1, "%v", err)
		}
	}
	params := []conf.Attr{{Key: "named_user", Value: account("named", "bind")}, {Key: "named_pidfile", Value: t.pidFile()}, {Key: "rndc", Value: "false"}}
	if len(t.call.Addresses) > 0 {
		params = append(params, conf.Attr{Key: "monitor_ip", Value: t.call.Addresses[0]})
	}
	return params, nil
}

// exported returns the parameters for the OCF exportfs agent, which requires an fsid that is the same on
// every node. An fsid in the options takes precedence, because clients identify the export by it. The
// fallbacks are the fsid attribute and then a hash of the path.
func exported(t *task) ([]conf.Attr, error) {
	options := strings.Join(strings.Fields(t.attr("options")), "")
	id := t.attr("fsid")
	for option := range strings.SplitSeq(options, ",") {
		if given, ok := strings.CutPrefix(option, "fsid="); ok {
			id = given
		}
	}
	if id == "" {
		id = strconv.Itoa(int(crc32.ChecksumIEEE([]byte(t.attr("path")))>>1 | 1))
	}
	client := t.attr("target")
	if address, bits, _ := strings.Cut(client, "/"); strings.Count(address, ":") > 1 && !strings.HasPrefix(address, "[") {
		client = strings.TrimSuffix("["+address+"]/"+bits, "/") // exportfs(8) requires brackets around IPv6 addresses
	} else if !strings.ContainsAny(client, "*?@/") && net.ParseIP(client) == nil {
		// Pass the canonical host name. exportfs lists hosts under that name, and the agent searches the list
		// for exactly the name it was given.
		if out, err := t.run("getent", "hosts", client); err == nil && len(strings.Fields(out)) > 1 {
			client = strings.Fields(out)[1]
		} else if t.call.Action == "stop" {
			// If the host name does not resolve, neither exportfs nor the agent finds the export. Run
			// exportfs anyway: it rewrites its own table and the kernel's, and in doing so drops such
			// exports.
			_, _ = t.run("exportfs", "-u", client+":"+t.attr("path"))
		}
	}
	if t.call.Action == "stop" {
		if _, err := t.file(t.attr("path")); err != nil { // the agent would leave the export of a lost directory
			_, _ = t.run("exportfs", "-u", client+":"+t.attr("path"))
		}
	}
	return []conf.Attr{{Key: "clientspec", Value: client}, {Key: "options", Value: options}, {Key: "fsid", Value: id},
		// unlock_on_stop is off, because all clients of the file system would lose their locks; see
		// task.unlock.
		{Key: "unlock_on_stop", Value: "0"}}, nil
}

// refused returns the first unsupported attribute that is set, and an error message. Both are empty if
// there is none.
func (h heartbeat) refused(attr func(name string) string) (name, why string) {
	for _, name := range h.cannot {
		if v := attr(name); v != "" && !conf.IsNo(v) {
			return name, fmt.Sprintf("%s=%q is not supported by ocf:heartbeat:%s", name, v, h.agent)
		}
	}
	return "", ""
}

// heartbeat runs the requested resource action with an OCF agent. A stop succeeds only if the agent's monitor
// action then reports that the resource is not running.
func (t *task) heartbeat(h heartbeat) error {
	if _, why := h.refused(t.attr); why != "" {
		return t.refuse(2, "%s", why)
	}
	agents := []heartbeat{h}
	if h.also != nil {
		agents = append(agents, h.also(t)...)
	}
	switch t.call.Action {
	case "status":
		return t.each(agents, "monitor")
	case "stop":
		return t.confirmStop(t.stopOCF(agents))
	case "recover":
		if allowed := t.attr("allow_recover"); t.call.Type == "nfsclient" && conf.IsNo(allowed) {
			return t.fail(1, "%s is missing, and allow_recover is %s", t.call.Resource, allowed)
		}
		if err := t.stopOCF(agents); err != nil {
			return err
		}
		return t.each(agents, "start")
	case "start":
		err := t.each(agents, "start")
		if failed, ok := errors.AsType[*AgentError](err); ok && failed.Code == notInstalled && len(agents) == 1 {
			// The server is not installed, so nothing was started. Setting Refused skips the cleanup stop,
			// which some agents could not confirm without the server.
			failed.Refused = true
		}
		return err
	}
	return nil
}

// each runs an action with each agent in order, until one fails.
func (t *task) each(agents []heartbeat, action string) error {
	for _, h := range agents {
		if err := t.ocf(h, action); err != nil {
			return err
		}
	}
	return nil
}

// stopOCF stops the agents in reverse order, and verifies each stop with the monitor action.
func (t *task) stopOCF(agents []heartbeat) error {
	for _, h := range slices.Backward(agents) {
		if err := t.ocf(h, "stop"); err != nil && exitCode(err) != notRunning {
			return err
		}
		if err := t.ocf(h, "monitor"); exitCode(err) != notRunning {
			return t.fail(1, "%s reported a successful stop, but its monitor action did not confirm it (exit status %d)", h, exitCode(err))
		}
	}
	return nil
}

const notRunning = 7 // OCF_NOT_RUNNING, an exit status of the monitor action

// ocf runs an action of an OCF agent.
func (t *task) ocf(h heartbeat, action string) error {
	root := cmp.Or(t.OCFRoot, heartbeatRoot)
	provider := cmp.Or(h.provider, "heartbeat")
	agent := filepath.Join(root, "resource.d", provider, h.agent)
	if _, err := os.Stat(agent); err != nil {
		return t.refuse(notInstalled, "no agent for %s is installed in %s, and %s is missing; install resource-agents", t.call.Type, AgentDir, h)
	}
	if err := os.MkdirAll("/run/resource-agents", 0o755); err != nil {
		return t.fail(1, "%v", err)
	}
	c := t.call
	// The standard RHCS resource types use OCF_CHECK_LEVEL 0. Deeper checks need a URL, a table or a
	// password that RHCS did not require.
	env := []string{
		"PATH=" + path, "OCF_ROOT=" + root, "OCF_RA_VERSION_MAJOR=1", "OCF_RA_VERSION_MINOR=0", "OCF_RESOURCE_PROVIDER=" + provider,
		"OCF_RESOURCE_TYPE=" + h.agent, "OCF_RESOURCE_INSTANCE=" + strings.NewReplacer("/", "_", ":", "_").Replace(c.Resource),
		"OCF_CHECK_LEVEL=" + strconv.Itoa(h.depth), fmt.Sprintf("OCF_RESKEY_CRM_meta_timeout=%d", c.Limit.Milliseconds()),
		fmt.Sprintf("OCF_RESKEY_CRM_meta_interval=%d", 1000*c.Interval), // agents treat interval 0 as a one-time probe
	}
	var params []conf.Attr
	for _, a := range c.Attrs {
		if name := h.names[a.Key]; name != "" {
			params = append(params, conf.Attr{Key: name, Value: a.Value})
		}
	}
	if h.more != nil {
		more, err := h.more(t)
		if err != nil {
			return err
		}
		params = append(params, more...)
	}
	for _, p := range params {
		if p.Value != "" {
			env = append(env, "OCF_RESKEY_"+p.Key+"="+p.Value)
		}
	}
	return t.exec(t.ctx, c, env, agent, action)
}

// nfs implements the nfsexport agent. It exports nothing, and only checks that the NFS server is running.
func (t *task) nfs() error {
	if t.call.Action == "stop" {
		return nil
	}
	threads, err := os.ReadFile("/proc/fs/nfsd/threads")
	if n, _ := strconv.Atoi(strings.TrimSpace(string(threads))); err != nil || n == 0 {
		return t.fail(1, "the NFS server is not running; start nfs-server.service on every node")
	}
	return nil
}
