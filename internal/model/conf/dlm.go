package conf

import (
	"slices"
	"strconv"
	"strings"

	"fangnetz/internal/model/cluster"

	"github.com/beevik/etree"
)

// DLM holds the settings of the distributed lock manager.
type DLM struct {
	// Wanted is set if DLM should run, because the file has <dlm>, <clvmd>, <gfs_controld> or a GFS2
	// <clusterfs>.
	Wanted     bool
	SCTP       bool
	Options    []Attr // numeric settings that differ from the default, named as in dlm.conf(5)
	Lockspaces []Lockspace
	// CLVMDScript and GFS2Script are set if a <script> resource runs the clvmd or gfs2 init script,
	// respectively.
	CLVMDScript, GFS2Script bool
}

// Lockspace tunes one DLM lockspace.
type Lockspace struct {
	Name    string
	NoDir   bool
	Masters []LockMaster
}

// LockMaster is a node that is the DLM master for a share of a lockspace's resources.
type LockMaster struct {
	Node   cluster.NodeID
	Weight int
}

var plockAttributes = []Attribute{
	{"enable_plock", Flag, "", "1", "Support POSIX locks on GFS2.", RHCS},
	{"plock_debug", Flag, "", "0", "Log POSIX lock operations.", RHCS},
	{"plock_rate_limit", Number, "per second", "0", "Limit on POSIX lock operations. 0 means no limit.", RHCS},
	{"plock_ownership", Flag, "", "0", "Cache POSIX locks on the node that uses them.", RHCS},
	{"drop_resources_time", Number, "ms", "10000", "Interval at which unused cached POSIX locks are dropped.", RHCS},
	{"drop_resources_count", Number, "", "10", "How many cached POSIX locks are dropped at a time.", RHCS},
	{"drop_resources_age", Number, "ms", "10000", "How long a cached POSIX lock must be unused before it is dropped.", RHCS},
}

var dlmRules = []Rule{
	{Element: "dlm", In: "cluster", Meaning: "Starts the distributed lock manager. Changed settings apply when a node next joins the cluster. An update with enable_fencing=0 is refused.", Children: "lockspace",
		Attrs: append([]Attribute{
			{"protocol", "tcp|detect|sctp", "", "tcp", "Transport for lock traffic. Only sctp uses the second link; with tcp, locks block while the first link is out. detect means tcp. To change it, stop all nodes.", RHCS},
			{"log_debug", Flag, "", "0", "Enable the kernel's DLM debug messages.", RHCS},
		}, plockAttributes...),
		Other: "enable_fencing" + unreadNames("dlm")},
	{Element: "lockspace", In: "dlm", Meaning: "Settings of one lockspace.", Children: "master",
		Attrs: []Attribute{
			{"name", Text, "", "", "Name of the lockspace.", RHCS},
			{"nodir", Flag, "", "0", "Assign lock masters by hash, without a resource directory.", RHCS},
		}},
	{Element: "master", In: "lockspace", Meaning: "A node that masters the locks of the lockspace.",
		Attrs: []Attribute{
			{"name", Text, "", "", "Name of a clusternode.", RHCS},
			{"weight", Number, "", "1", "Relative share of the locks.", RHCS},
		}},
	{Element: "gfs_controld", In: "cluster", Meaning: "Starts the distributed lock manager. Attributes of dlm take precedence.",
		Attrs: plockAttributes, Other: unreadNames("gfs_controld")},
	{Element: "clvmd", In: "cluster", Meaning: "Starts the distributed lock manager. Shared volume groups also need lvmconf --enable-cluster.",
		Other: unreadNames("clvmd")},
}

func (r *reader) dlm(root *etree.Element, c *Config) {
	dlm, gfs := r.one(root, "dlm"), r.one(root, "gfs_controld")
	c.DLM.Wanted = dlm != nil || gfs != nil || r.one(root, "clvmd") != nil
	if rm := root.SelectElement("rm"); rm != nil {
		c.DLM.scanResources(rm)
	}
	fencing := true
	if r.flag(dlm, "enable_fencing", &fencing); !fencing {
		r.fault(Unpushable, dlm, "enable_fencing", `enable_fencing="0" would let two nodes hold the same lock and corrupt shared storage, so DLM fencing stays on; remove the attribute`)
	}
	protocol, _ := attr(dlm, "protocol")
	if c.DLM.SCTP = protocol == "sctp"; !slices.Contains([]string{"", "tcp", "sctp", "detect"}, protocol) {
		r.replace(dlm, "protocol", "tcp", "unknown protocol %q: expected tcp, sctp or detect", protocol)
	}
	n := 0
	if r.number(dlm, "log_debug", &n) && n != 0 {
		c.DLM.Options = append(c.DLM.Options, Attr{"log_debug", strconv.Itoa(n)})
	}
	for _, a := range plockAttributes {
		if given := r.number(dlm, a.Name, &n) || r.number(gfs, a.Name, &n); given && strconv.Itoa(n) != a.Default {
			c.DLM.Options = append(c.DLM.Options, Attr{a.Name, strconv.Itoa(n)})
		}
	}
	for _, e := range all(dlm, "lockspace") {
		r.lockspace(e, c)
	}
}

func (r *reader) lockspace(e *etree.Element, c *Config) {
	const maxLength = 64 // DLM_LOCKSPACE_LEN
	var space Lockspace
	r.text(e, "name", &space.Name)
	if space.Name == "" || len(space.Name) > maxLength || strings.ContainsAny(space.Name, " \t\r\n") {
		r.ignore(e, "name", "lockspace %q is ignored: expected a name of 1 to %d characters without spaces", space.Name, maxLength)
		return
	}
	r.flag(e, "nodir", &space.NoDir)
	for _, m := range all(e, "master") {
		name, _ := attr(m, "name")
		i := slices.IndexFunc(c.Nodes, func(n Node) bool { return n.Name == name })
		if i < 0 {
			r.ignore(m, "name", "master %q is ignored: expected the name of a clusternode", name)
			continue
		}
		master := LockMaster{c.Nodes[i].ID, 1}
		r.number(m, "weight", &master.Weight)
		space.Masters = append(space.Masters, master)
	}
	c.DLM.Lockspaces = append(c.DLM.Lockspaces, space)
}

// scanResources finds the resources below e that use DLM.
func (d *DLM) scanResources(e *etree.Element) {
	switch e.Tag {
	case "clusterfs":
		_, defined := attr(e, "device")
		fstype, _ := attr(e, "fstype")
		d.Wanted = d.Wanted || defined && (fstype == "" || strings.HasPrefix(fstype, "gfs"))
	case "script":
		file, _ := attr(e, "file")
		d.CLVMDScript = d.CLVMDScript || strings.HasSuffix(file, "/init.d/clvmd")
		d.GFS2Script = d.GFS2Script || strings.HasSuffix(file, "/init.d/gfs2")
	}
	for child := range e.ChildElementsSeq() {
		d.scanResources(child)
	}
}
