package resource

import (
	"slices"
	"strings"

	"fangnetz/internal/model/conf"
)

// later is a table, keyed by resource type, of the attributes that the last RHEL 6 updates added. The
// built-in agents either use or safely ignore these attributes. The table is separate from the shipped
// metadata, which matches the reference release of RHCS.
var later = map[string][]Parameter{
	"apache": {{Name: "httpd", About: "Path of the Apache program."}},
	"fs":     {useFindmnt}, "clusterfs": {useFindmnt}, "bind-mount": {useFindmnt},
	"netfs":      {useFindmnt, {Name: "self_fence", Kind: conf.YesNo, About: parameterHelp["self_fence"]}},
	"named":      {{Name: "update_source", Kind: conf.YesNo, About: helpIgnored}},
	"nfsserver":  {{Name: "statdport", Kind: conf.Number, About: helpIgnored}, {Name: "krbhost", About: helpIgnored}},
	"postgres-8": {{Name: "startup_wait", Kind: conf.Number, About: helpIgnored}},
	"oracledb":   {tnsAdmin}, "orainstance": {tnsAdmin}, "oralistener": {tnsAdmin},
}

var (
	useFindmnt = Parameter{Name: "use_findmnt", Kind: conf.YesNo, About: helpIgnored}
	tnsAdmin   = Parameter{Name: "tns_admin", Kind: conf.Path, About: "Directory that contains listener.ora."}
)

// asRHEL5 changes a type to its RHEL 5 form. It returns false if RHEL 5 did not have the type
// (docs/dev/rhcs/services.md, "RHEL 5 and 3.0").
func (t *Type) asRHEL5() bool {
	zero := "0"
	drop := func(names ...string) {
		t.Parameters = slices.DeleteFunc(t.Parameters, func(p Parameter) bool { return slices.Contains(names, p.Name) })
	}
	switch t.Name {
	case "drbd", "orainstance", "oralistener", "tomcat-6":
		return false
	case "service":
		drop("nfs_client_cache", "priority", "depend_mode")
		after := slices.IndexFunc(t.Parameters, func(p Parameter) bool { return p.Name == "autostart" })
		t.Parameters = slices.Insert(t.Parameters, after+1, Parameter{Name: "hardrecovery", Default: &zero})
	case "ip":
		drop("sleeptime", "disable_rdisc", "prefer_interface")
	case "fs":
		drop("nfsrestart")
		for i := range t.Parameters {
			if t.Parameters[i].Name == "quick_status" {
				t.Parameters[i].Name = "active_monitor"
			}
		}
	case "vm":
		t.asRHEL5VM()
	case "nfsclient":
		drop("use_cache") // use_cache is inherited from the service's nfs_client_cache, which RHEL 5 lacked.
	}
	return true
}

// asRHEL5VM gives the vm type the attributes and timeouts of RHEL 5, which supported only Xen
// (docs/dev/rhcs/rgmanager.md, "RHEL 5 differences").
func (t *Type) asRHEL5VM() {
	then := map[string]string{"autostart": "1", "hardrecovery": "0", "exclusive": "0", "migrate": "live", "max_restarts": "0", "restart_expire_time": "0"}
	before := t.Parameters
	t.Parameters = nil
	for name := range strings.FieldsSeq("name domain autostart hardrecovery exclusive recovery memory bootloader path rootdisk_physical " +
		"rootdisk_virtual swapdisk_physical swapdisk_virtual vif migrate depend max_restarts restart_expire_time") {
		p := Parameter{Name: name}
		if i := slices.IndexFunc(before, func(p Parameter) bool { return p.Name == name }); i >= 0 {
			p = before[i]
		}
		p.Default = nil
		if value, ok := then[name]; ok {
			p.Default = &value
		}
		t.Parameters = append(t.Parameters, p)
	}
	t.Actions = slices.DeleteFunc(t.Actions, func(a Action) bool { return a.Depth > 0 })
	for i := range t.Actions {
		if a := &t.Actions[i]; a.Name == "start" {
			a.Timeout = 20
		}
	}
}
