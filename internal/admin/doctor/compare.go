package doctor

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"

	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/cluster"
)

// digest returns a hash of text, for comparing content that must not be sent to other nodes.
func digest(text []byte) string {
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:])
}

// comparison defines how one kind of fact is compared across the nodes. `subject` is its key in
// Examination.Facts, such as "disk". In the messages, %[1]s is the item that is compared, such as a disk's path,
// and %[2]s lists the nodes with their values. An empty message disables that check.
type comparison struct {
	subject  string
	severity string
	command  string
	differs  string // message used if the nodes have different values
	missing  string // message used if the nodes in %[2]s have the item and those in %[3]s do not
	shared   string // message used if several nodes, listed in %[2]s, have the same item
	hidden   bool   // the message names the nodes but omits their values
}

var comparisons = []comparison{
	{subject: "release", severity: cluster.FoundWarning, command: "apt-get upgrade || dnf upgrade # on the node with the older version",
		differs: "the nodes run different versions of %[1]s (%[2]s); complete the rolling upgrade"},
	{subject: "address", severity: cluster.FoundError, command: "getent ahosts %[1]s; editor /etc/hosts",
		differs: "%[1]s resolves to different addresses (%[2]s); use the same /etc/hosts entry on all nodes"},
	{subject: "configuration", severity: cluster.FoundError, command: "ccs_tool update /etc/cluster/cluster.conf # on the node with the correct file, after raising config_version",
		differs: "cluster.conf differs between the nodes (%[1]s %[2]s)"},
	{subject: "text", severity: cluster.FoundWarning, command: "ccs_tool update /etc/cluster/cluster.conf # on the node with the correct file, after raising config_version", hidden: true,
		differs: "the content of cluster.conf %[1]s differs between the nodes (%[2]s)"},
	{subject: "ring key", severity: cluster.FoundError, command: "scp NODE:/etc/cluster/authkey /etc/cluster/", hidden: true,
		differs: "the corosync authentication key differs between the nodes (%[2]s); a restarted node cannot rejoin"},
	{subject: "mtu", severity: cluster.FoundWarning, command: "ip link set INTERFACE mtu NUMBER",
		differs: "the cluster network interfaces have different MTUs (%[1]s: %[2]s)"},
	{subject: "uplinks", severity: cluster.FoundError, command: "bridge link # add the missing port, also to the network configuration; a dummy port marks a bridge as isolated",
		differs: "%[1]s has an uplink port on only some nodes (%[2]s); its VMs cannot reach the network on the others"},
	{subject: "disk", severity: cluster.FoundError, command: "ls -l %[1]s", hidden: true,
		differs: "%[1]s is not the same disk on all nodes (%[2]s); its VM or service cannot fail over or migrate"},
	{subject: "account", severity: cluster.FoundError, command: "usermod --uid NUMBER %[1]s # on the standby node; then change the owner of its local files",
		differs: "the account %[1]s has different UIDs (%[2]s); its server cannot read the shared data after a failover"},
	{subject: "definition", severity: cluster.FoundWarning, command: "scp NODE:%[1]s %[1]s # from the node that runs the VM", hidden: true,
		differs: "%[1]s differs between the nodes (%[2]s); the VM keeps its disks, but takes its other settings from the file of the node that starts it"},
	{subject: "host uuid", severity: cluster.FoundError, command: readiness.HostUUIDCommand,
		shared: "%[2]s have the same host UUID %[1]s, so libvirt refuses live migration between them; give each node its own host_uuid"},
	{subject: "iscsi", severity: cluster.FoundWarning, command: "iscsiadm -m discovery -t sendtargets -p SERVER; iscsiadm -m node -T %[1]s --login",
		missing: "an iSCSI session with %[1]s exists on %[2]s but not on %[3]s"},
}

// Compare returns the findings that come from comparing the nodes with each other.
func Compare(all []cluster.Examination) []cluster.Finding {
	var found []cluster.Finding
	report := func(check, severity, command, text string) {
		found = append(found, cluster.Finding{Severity: severity, Check: check, Text: text, Command: command})
	}
	for _, c := range comparisons {
		about := map[string]bool{}
		for _, e := range all {
			for what := range e.Facts[c.subject] {
				about[what] = true
			}
		}
		for _, what := range slices.Sorted(maps.Keys(about)) {
			who, without := map[string][]string{}, []string{}
			for _, e := range all {
				if value, ok := e.Facts[c.subject][what]; ok {
					who[value] = append(who[value], e.Node)
				} else {
					without = append(without, e.Node)
				}
			}
			switch {
			case len(who) > 1 && c.differs != "":
				report(c.subject, c.severity, fill(c.command, what), fmt.Sprintf(c.differs, what, spread(who, c.hidden)))
			case len(all)-len(without) > 1 && c.shared != "":
				report(c.subject, c.severity, c.command, fmt.Sprintf(c.shared, what, spread(who, true)))
			case len(without) > 0 && c.missing != "":
				report(c.subject, c.severity, fill(c.command, what), fmt.Sprintf(c.missing, what, spread(who, true), strings.Join(without, ", ")))
			}
		}
	}
	return slices.Concat(found, groups(all), missingScripts(all))
}

// fill substitutes the compared item for %[1]s in a command.
func fill(command, about string) string { return strings.ReplaceAll(command, "%[1]s", about) }

// spread lists the nodes, grouped by value. If hidden is set, it omits the values.
func spread(who map[string][]string, hidden bool) string {
	var parts []string
	for _, value := range slices.Sorted(maps.Keys(who)) {
		part := strings.Join(who[value], ", ")
		if !hidden {
			part += " " + value
		}
		parts = append(parts, part)
	}
	slices.Sort(parts)
	return strings.Join(parts, "; ")
}

// groups reports LVM volume groups that are visible on several nodes but do not use lvmlockd.
func groups(all []cluster.Examination) (found []cluster.Finding) {
	seen, name := map[string][]string{}, map[string]string{}
	for _, e := range all {
		for uuid, called := range e.Facts["volume group"] {
			seen[uuid], name[uuid] = append(seen[uuid], e.Node), called
		}
	}
	for _, uuid := range slices.Sorted(maps.Keys(seen)) {
		if len(seen[uuid]) > 1 {
			found = append(found, cluster.Finding{Severity: cluster.FoundWarning, Check: "lvm",
				Command: "lvmconf --enable-cluster; service clvmd start # on all nodes; then, with its volumes inactive: vgchange --lock-type dlm " + name[uuid],
				Text:    fmt.Sprintf("%s share volume group %s without lvmlockd; creating or resizing a logical volume on one node can corrupt other volumes", strings.Join(seen[uuid], ", "), name[uuid])})
		}
	}
	return found
}
