package conf

import (
	"strings"

	"github.com/beevik/etree"
)

// unreadOf maps each element to the attributes that RHCS supported and Fangnetz ignores. The Value of each
// Attr is the reason. docs/dev/rhcs/cluster.conf.md describes the attributes.
var unreadOf = map[string][]Attr{
	"cman": {
		{"upgrading", "nodes that run RHCS cannot join"},
		{"disallowed", "a node in an unknown state is fenced"},
		{"shutdown_timeout", "a leaving node does not wait for the consent of other programs"},
		{"ccsd_poll", "ccs_tool update distributes new configurations, so nodes do not poll"},
		{"startup_config_timeout", "ccs_tool update distributes new configurations, so nodes do not wait for one"},
		{"max_queued", "messages are never dropped"},
		{"debug_mask", "it applied only to the RHCS log"},
		{"nodename", "a node is identified by its host name and addresses"},
		{"disable_openais", "openais is not used"},
	},
	"multicast":    {{"interface", "the node names determine the network"}},
	"altmulticast": {{"addr", "the second link uses unicast"}, {"ttl", "the second link uses unicast"}},
	"altname": {{"port", "set the port for all nodes in <altmulticast>"}, {"mcast", "the second link uses unicast"},
		{"ttl", "the second link uses unicast"}},
	"totem": {
		{"version", "corosync has only one configuration version"},
		{"nodeid", "set the node ID in <clusternode>"},
		{"transport", "set the transport in <cman>"},
		{"threads", "corosync does not use encryption threads"},
		{"vsftype", "votequorum provides quorum"},
		{"clear_node_high_bit", "node IDs are always explicit"},
		{"rrp_problem_count_timeout", linkText}, {"rrp_problem_count_threshold", linkText},
		{"rrp_problem_count_mcast_threshold", linkText}, {"rrp_token_expired_timeout", linkText},
		{"rrp_autorecovery_check_timeout", linkText},
	},
	"quorumd": {
		{"use_uptime", "heartbeats never depend on the time of day"}, {"log_facility", diskText}, {"log_level", diskText},
	},
	"rm": {{"status_child_max", checkText}, {"statusmax", checkText}, {"transition_throttling", "events are processed immediately"}},
	"dlm": {{"timewarn", "DLM no longer has this warning"}, {"enable_deadlk", "DLM no longer detects deadlocks"},
		{"enable_quorum", "lock recovery always requires quorum"}},
	"gfs_controld": {{"enable_withdraw", "the kernel handles GFS2 withdrawal"}},
	"clvmd":        {{"interface", "lvmlockd always uses DLM"}},
	"fence_daemon": {{"fence_check_delay", "cmand has no such delay"}},
}

const (
	checkText = "cmand schedules status checks itself"
	linkText  = "link failure and recovery times are derived from the token timeout"
	diskText  = "the quorum disk logs to qdiskd.log"
)

// unreadElements maps each element that RHCS supported and Fangnetz ignores to the reason.
var unreadElements = map[string]string{
	"interface": "the node names determine the networks",
	"group":     "groupd is not used",
	"uidgid":    "only cmand uses this corosync instance",
}

// unread reports each ignored attribute and element, with the reason.
func (r *reader) unread(root *etree.Element) {
	for e := range root.ChildElementsSeq() {
		if why := unreadElements[e.FullTag()]; why != "" {
			r.fault(Advice, e, "", "<%s> is ignored: %s", e.FullTag(), why)
		}
		if e.FullTag() == "fence_xvmd" {
			r.warn(e, "", "fence_xvmd is not started: guests that fence each other with fence_xvm need fence_virtd on every node")
		}
		why := unreadOf[e.FullTag()]
		for _, a := range e.Attr {
			for _, u := range why {
				if u.Key == a.FullKey() {
					r.fault(Advice, e, u.Key, "%s is ignored: %s", u.Key, u.Value)
				}
			}
		}
		switch e.FullTag() {
		case "cman", "totem", "clusternodes", "clusternode":
			r.unread(e)
		}
	}
}

// unreadInService warns about attributes of a top-level vm or service that have no effect. `from` is the
// definition in <resources> that e refers to, or e itself.
func (r *reader) unreadInService(e, from *etree.Element) {
	for _, a := range e.Attr {
		if from != e && a.Key != "ref" && !strings.HasPrefix(a.Key, "__") {
			r.ignore(e, a.Key, "%s is ignored on a reference; set it in <resources>", a.Key)
		}
	}
}

// unreadNames returns the ignored attributes of an element as a space-separated list. The element's
// schema rule accepts them (Rule.Other).
func unreadNames(element string) string {
	text := ""
	for _, u := range unreadOf[element] {
		text += " " + u.Key
	}
	return text
}
