package ringrules

import (
	"strings"
	"testing"
	"testing/fstest"
)

func TestBootConflicts(t *testing.T) {
	for name, c := range map[string]struct{ enabled, masked, missing, want string }{
		"Debian with the package":    {enabled: "corosync dlm", masked: "corosync"},
		"Debian after make install":  {enabled: "corosync", want: "corosync"},
		"all are disabled":           {},
		"a Pacemaker node":           {enabled: "pacemaker corosync", want: "corosync pacemaker"},
		"only corosync is disabled":  {enabled: "pacemaker dlm", want: "dlm pacemaker"},
		"only corosync is masked":    {enabled: "pacemaker dlm", masked: "corosync", want: "pacemaker"},
		"the dependents are masked":  {enabled: "pacemaker dlm", masked: "pacemaker dlm"},
		"a unit is only ordered":     {enabled: "other"},
		"Pacemaker has been removed": {enabled: "pacemaker", missing: "lib/systemd/system/pacemaker.service"},
		"RHEL has no corosync.conf":  {enabled: "corosync dlm", missing: "etc/corosync/corosync.conf"},
		"the host has no systemd":    {enabled: "corosync", missing: "run/systemd/system"},
	} {
		root := fstest.MapFS{
			"run/systemd/system":                   {},
			"etc/corosync/corosync.conf":           {},
			"lib/systemd/system/corosync.service":  {Data: []byte("[Unit]\n")},
			"lib/systemd/system/pacemaker.service": {Data: []byte("[Unit]\nRequires=corosync.service\n")},
			"lib/systemd/system/dlm.service":       {Data: []byte("[Unit]\nRequires=corosync.service sys-kernel-config.mount\n")},
			"lib/systemd/system/other.service":     {Data: []byte("[Unit]\n#Wants=corosync.service\nWants=my-corosync.service\nAfter=corosync.service\n")},
		}
		for unit := range strings.FieldsSeq(c.enabled) {
			root["etc/systemd/system/multi-user.target.wants/"+unit+".service"] = &fstest.MapFile{}
		}
		for unit := range strings.FieldsSeq(c.masked) {
			root["etc/systemd/system/"+unit+".service"] = &fstest.MapFile{}
		}
		delete(root, c.missing)
		if got := strings.Join(BootConflicts(root), " "); got != c.want {
			t.Errorf("%s: BootConflicts = %q; want %q", name, got, c.want)
		}
	}
}
