package lab

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"fangnetz/internal/testing/prereq"
)

const pacemakerCorosync = `totem {
version: 2
cluster_name: old
token: 10000
seqno_unchanged_const: 1
}
quorum {
provider: corosync_votequorum
two_node: 1
}
nodelist {
node {
name: host1.example.com
nodeid: 1
ring0_addr: host1.example.com
}
node {
name: host2.example.com
nodeid: 2
ring0_addr: host2.example.com
}
}
`

// pacemakerMirror runs web on the Primary of a promotable clone, preferably on host2.
const pacemakerMirror = `<configuration><crm_config><cluster_property_set id="options">
<nvpair id="stonith" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>
<nodes><node id="1" uname="host1.example.com"/><node id="2" uname="host2.example.com"/></nodes>
<resources><clone id="mirror"><meta_attributes id="clone"><nvpair id="promotable" name="promotable" value="true"/>
<nvpair id="notify" name="notify" value="true"/><nvpair id="copies" name="clone-max" value="2"/></meta_attributes>
<primitive id="drbd-web" class="ocf" provider="linbit" type="drbd">
<instance_attributes id="drbd"><nvpair id="resource" name="drbd_resource" value="web"/></instance_attributes>
<operations><op id="primary" name="monitor" role="Promoted" interval="29s"/><op id="secondary" name="monitor" role="Unpromoted" interval="31s"/></operations>
</primitive></clone>
<primitive id="vm-web" class="ocf" provider="heartbeat" type="VirtualDomain">
<instance_attributes id="domain"><nvpair id="config" name="config" value="/etc/libvirt/qemu/web.xml"/>
<nvpair id="uri" name="hypervisor" value="qemu:///system"/></instance_attributes>
<meta_attributes id="vm"><nvpair id="sticky" name="resource-stickiness" value="100"/></meta_attributes></primitive></resources>
<constraints><rsc_location id="home" rsc="mirror" role="Promoted" node="host2.example.com" score="50"/>
<rsc_order id="order" first="mirror" first-action="promote" then="vm-web" then-action="start"/>
<rsc_colocation id="with" rsc="vm-web" with-rsc="mirror" with-rsc-role="Promoted" score="INFINITY"/></constraints>
<op_defaults><meta_attributes id="ops"><nvpair id="timeout" name="timeout" value="180s"/></meta_attributes></op_defaults></configuration>`

// TestMirrorFromPacemaker follows the DRBD variant of docs/from-pacemaker.md in both directions. The guest never restarts.
// The hosts have no systemd, so the test repeats the common steps with signals.
func TestMirrorFromPacemaker(t *testing.T) {
	prereq.Long(t)
	section := func(heading string) string { return manualSection(t, "from-pacemaker.md", heading) }
	before, after := sidesOfDiff(section("Prepare DRBD's files"))
	r := newMirrorRig(t, 3)
	witness := r.serveWitness(t)
	r.runUnderPacemaker(t, before)
	r.follow(t, section("Prepare DRBD's files"), map[string]func(){"both# drbdadm -c": func() {
		r.both(t, "sed -i '$i disk { fencing resource-and-stonith; }' drbd.new/drbd.d/web.res; fails web.res drbdadm -c drbd.new/drbd.conf dump all")
		r.both(t, "echo '"+after+"' >drbd.new/drbd.d/web.res")
	}})

	r.sh(t, r.host1, "crm_attribute --name maintenance-mode --update true && crm_resource --wait")
	for _, daemon := range []string{"pacemakerd", "corosync"} {
		r.both(t, fmt.Sprintf("pkill -x %s; while pkill -0 -x %[1]s; do sleep 1; done", daemon))
	}
	r.setUp(t, witness)
	r.follow(t, section("Hand DRBD over"), nil)
	r.sh(t, r.host2, "virsh define /etc/libvirt/qemu/web.xml")
	r.sh(t, r.host1, "ccs --addvm web --activate")
	r.awaitOrder(t, "web")
	r.link(t, false)
	r.wantOn(t, r.host2, "web")
	r.link(t, true)
	r.awaitOrder(t, "web")
	r.migrate(t, "web", r.host1)
	r.awaitOrder(t, "web")

	r.sh(t, r.host1, `ccs --releasevm web; ccs --stopall
		virsh dumpxml --inactive --security-info web >web.xml; cp web.xml /etc/libvirt/qemu/`)
	r.sh(t, r.host2, "cat >/etc/libvirt/qemu/web.xml <<'END'\n"+r.sh(t, r.host1, "cat web.xml")+"END")
	r.follow(t, section("Hand DRBD back"), nil)
	r.startPacemaker(t)
	r.await(t, r.host1, "crm_mon -1r | grep 'vm-web.*Started host1' && crm_resource --wait")
	t.Log(r.sh(t, r.host1, `cibadmin --query >preview.xml; CIB_file=preview.xml crm_attribute --name maintenance-mode --update false
		crm_simulate --run --xml-file preview.xml | sed -n '/Transition Summary/,$p'`))
	r.sh(t, r.host1, "crm_attribute --name maintenance-mode --update false && crm_resource --wait")
	r.wantOn(t, r.host1, "web")
	r.wantBoots(t, "web", 1)
}

// sidesOfDiff returns the file that the diff in a text changes, and the result.
func sidesOfDiff(text string) (before, after string) {
	_, diff, _ := strings.Cut(text, "```diff\n")
	diff, _, _ = strings.Cut(diff, "```")
	return regexp.MustCompile(`(?m)^(\+.*\n|.)`).ReplaceAllString(diff, ""), regexp.MustCompile(`(?m)^(-.*\n|.)`).ReplaceAllString(diff, "")
}

func (r *mirrorRig) runUnderPacemaker(t *testing.T, resource string) {
	definition := strings.Replace(counterXML("web", "/dev/drbd0", false), "</name>", "</name>\n<uuid>0b1d4c35-9a42-4000-8000-000000000001</uuid>", 1)
	r.both(t, fmt.Sprintf(`vgcreate vms %s; lvcreate -n web -L 16M vms; echo '%s' >/etc/drbd.d/web.res
		modprobe drbd; drbdadm create-md --force web; drbdadm up web
		echo '%s' | sed 's,<name>,\n&,' >/etc/libvirt/qemu/web.xml; echo '%s' >/etc/corosync/corosync.conf
		install -d -o hacluster /var/log/pacemaker`, SharedDisk, resource, definition, pacemakerCorosync))
	r.sh(t, r.host2, `drbdadm wait-connect web; drbdadm new-current-uuid --clear-bitmap web/0
		drbdadm primary web; dd if=/srv/guest.img of=/dev/drbd0 bs=1M oflag=direct`)
	r.startPacemaker(t)
	r.await(t, r.host1, "crm_mon -1 | grep 'Online:.*host1.*host2'")
	r.sh(t, r.host1, "cibadmin --replace --scope configuration --xml-text '"+pacemakerMirror+"'")
	r.wantOn(t, r.host2, "web")
}

func (r *mirrorRig) startPacemaker(t *testing.T) {
	r.both(t, "corosync")
	r.both(t, "setsid pacemakerd </dev/null >>/var/log/pacemakerd.log 2>&1 &")
}
