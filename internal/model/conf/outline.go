package conf

import "github.com/beevik/etree"

// outlineAttributes are the attributes that name elements or influence quorum, placement and stops. None holds a
// secret.
const outlineAttributes = "name ref address agent label config_version nodeid votes two_node expected_votes witness " +
	"clean_start skip_undefined disabled max_starts max_stops max_migrations placement memory_reserve memory_overcommit balance balance_threshold " +
	"ordered restricted nofailback priority domain autostart exclusive recovery max_restarts depend after ready ready_delay ready_timeout " +
	"anti_affinity anti_affinity_strict fault_timeout fault_fencing failback_delay no_kill timeout __independent_subtree SID InstanceName"

// Outline returns the file reduced to its elements and the outlineAttributes, without comments or text.
// That is enough to show resource trees.
func (d *Document) Outline() (string, error) {
	out := etree.NewDocument()
	copyOutline(&out.Element, d.root())
	return out.WriteToString()
}

func copyOutline(parent, from *etree.Element) {
	to := parent.CreateElement(from.Tag)
	for _, a := range from.Attr {
		agentArgument := (from.Tag == "device" || from.Tag == "fencedevice") && a.Key != "name" && a.Key != "agent"
		locatesDevice := from.Tag == "quorumd" && a.Key == "device" || from.Tag == "arbiter" && a.Key == "host"
		if hasWord(outlineAttributes, a.Key) && !agentArgument || locatesDevice {
			to.CreateAttr(a.Key, a.Value)
		}
	}
	for child := range from.ChildElementsSeq() {
		// Omit these two elements entirely, because they are not valid without their commands and paths.
		if child.Tag != "heuristic" && child.Tag != "storage" {
			copyOutline(to, child)
		}
	}
}
