package doctor

import (
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
)

func TestNamesThatARecoveryNeeds(t *testing.T) {
	inConf := func(old, new string) func(*fixture) {
		return func(f *fixture) { f.conf = strings.Replace(f.conf, old, new, 1) }
	}
	inFile := func(file, old, new string) func(*fixture) {
		return func(f *fixture) { f.files[file] = strings.Replace(f.files[file], old, new, 1) }
	}
	const name = "far.example.com"
	for what, tc := range map[string]struct {
		plant   func(*fixture)
		advised bool
	}{
		"a BMC":              {inConf("10.0.0.102", name), true},
		"a BMC with a port":  {inConf("10.0.0.102", name+":8443"), true},
		"a PDU of RHCS":      {inConf(`ip="10.0.0.103"`, `ipaddr="`+name+`"`), true},
		"an IPv6 address":    {inConf("10.0.0.102", "[fd00::1]"), false},
		"the arbiter":        {inConf(`<cman expected_votes="1" two_node="1" stale_state="wait"/>`, `<arbiter host="`+name+`"/>`), true},
		"a netfs resource":   {inConf("</rm>", `<service name="s"><netfs name="n" host="`+name+`" export="/a" mountpoint="/a"/></service></rm>`), true},
		"the share of a VM":  {inFile("/proc/self/mountinfo", "nfs:/srv", name+":/srv"), true},
		"its entry in fstab": {inFile("/etc/fstab", "nfs:/srv", "//"+name+"/srv"), true},
		"a Ceph monitor":     {inFile("/etc/fstab", "nfs:/srv", "[fd00::1]:6789,"+name+":6789:/"), true},
		"an unused share":    {inFile("/etc/fstab", "", name+":/home /home nfs hard\n"), false},
		"an iSCSI portal":    {inFile("/etc/iscsi/nodes/iqn.2010-02.com.example:a/"+name+",3260,1/default", "", "node.startup = manual"), true},
		"a network disk":     {inFile("/var/lib/cmand/definitions/vm1.xml", "<source file='/srv/nfs/vm1.img'/>", "<source protocol='nbd'><host name='"+name+"'/></source>"), true},
		"the witness": {func(f *fixture) {
			inConf(`<cman expected_votes="1" two_node="1" stale_state="wait"/>`, `<quorumd device="/w/witness" witness="1"/>`)(f)
			f.files["/proc/self/mountinfo"] += "24 22 0:6 / /w rw - nfs4 " + name + ":/w rw\n"
		}, true},
		"a node": {func(f *fixture) {
			inConf("host2-cluster", name)(f)
			f.names[name] = "192.168.20.12"
		}, true},
	} {
		for _, listed := range []bool{false, true} {
			f := healthy(t)
			tc.plant(f)
			if listed {
				f.files["/etc/hosts"] += "192.0.2.1 " + name + "\n"
			}
			got := ofCheck(Examine(t.Context(), f.write()), "names")
			advised := len(got) == 1 && got[0].Severity == cluster.FoundAdvice && strings.Contains(got[0].Text, name+" is not in /etc/hosts")
			if want := tc.advised && !listed; advised != want || !want && len(got) > 0 {
				t.Errorf("%s, listed = %v: %+v; want advice: %v", what, listed, got, want)
			}
		}
	}
}

func ofCheck(e cluster.Examination, check string) (found []cluster.Finding) {
	for _, f := range e.Findings {
		if f.Check == check {
			found = append(found, f)
		}
	}
	return found
}
