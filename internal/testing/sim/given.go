package sim

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"fangnetz/internal/model/conf"
)

// A schedule's cluster.conf is run as it is written. The real code applies most settings, and the simulated hosts
// apply a few. A setting that neither would apply is refused.

const serviceAttrs = "name autostart domain exclusive recovery max_restarts restart_expire_time depend priority after"

// applied lists the attributes that the simulation applies, by element. Those of a fence device only select it.
var applied = map[string]string{
	"cluster": "name config_version", "cman": "two_node expected_votes stale_state quorum_dev_poll", "totem": "token consensus",
	"quorumd": "label device witness votes independent", "arbiter": "host algorithm", "fence_daemon": "post_fail_delay post_join_delay override_time",
	"clusternodes": "", "clusternode": "name nodeid votes", "fence": "", "unfence": "", "method": "name", "device": "name action",
	"fencedevices": "", "fencedevice": "name agent ip username password lanplus cipher",
	"rm": `inquorate_timeout outage_timeout watchdog_timeout max_starts max_stops max_migrations shutdown_policy shutdown_timeout remember_state fault_timeout
		fault_fencing failback_delay start_guard busy_timeout balance backup`,
	"failoverdomains": "", "failoverdomain": "name ordered restricted nofailback", "failoverdomainnode": "name priority",
	"service": serviceAttrs, "vm": serviceAttrs + " migrate ready ready_delay ready_timeout heartbeat guest_shutdown",
}

// givenSettings reads the cluster.conf of a schedule.
func givenSettings(text string) (settings, error) {
	set, err := readSettings(text)
	if err != nil {
		return set, err
	}
	editor, err := conf.Edit("cluster.conf", []byte(text))
	if err != nil {
		return set, err
	}
	var refusals []error
	refuse := func(format string, args ...any) {
		refusals = append(refusals, fmt.Errorf("cluster.conf: the simulation cannot apply "+format, args...))
	}
	editor.Root().Walk(func(e conf.Element) {
		keys, known := applied[e.Name()]
		if !known || e.Name() == "service" && len(e.Elements()) > 0 {
			refuse("this <%s>", e.Name())
		}
		for _, a := range e.Attrs() {
			if known && !slices.Contains(strings.Fields(keys), a.Key) {
				refuse("<%s %s>", e.Name(), a.Redacted())
			}
		}
	})
	for i, n := range set.conf.Nodes {
		if int(n.ID) != i+1 || n.Name != nodeName(n.ID) || n.Votes != set.votes(n.ID) {
			refuse("node %s with ID %d and %d votes; number the nodes node1, node2 and so on", n.Name, n.ID, n.Votes)
		}
		if !slices.Equal(fencingOf(set.conf, n), set.fencing) || slices.Contains(set.fencing, "") {
			refuse("the fence methods of %s; all nodes need the same power, fabric or watchdog methods, each with one device", n.Name)
		}
	}
	if set.text() != text {
		set.file = text
	}
	return set, errors.Join(refusals...)
}

// fencingOf returns the simulated device of each fence method of a node, or "" if there is no such device.
func fencingOf(c *conf.Config, n conf.Node) (list []string) {
	for _, m := range n.Fence {
		device := map[conf.FenceKind]string{conf.FencePower: "power", conf.FenceFabric: "fabric", conf.FenceWatchdog: "watchdog"}[c.KindOf(m)]
		switch {
		case len(m.Devices) != 1:
			device = ""
		case device == "power" && slices.Contains(list, device):
			device = "spare"
		}
		list = append(list, device)
	}
	return list
}

// editedFile returns the given file with the version, the nodes and the services of the settings.
func (set settings) editedFile() string {
	editor, _ := conf.Edit("cluster.conf", []byte(set.file)) // givenSettings has read it
	root := editor.Root()
	root.Set("config_version", strconv.Itoa(set.version))
	var kept []string
	for _, id := range set.nodes {
		kept = append(kept, nodeName(id))
	}
	rm, found := root.First("rm")
	if !found {
		rm = root.Add("rm")
	}
	for _, svc := range set.services {
		element, _, _ := strings.Cut(set.full(svc.name), ":")
		if _, found := rm.Find(element, "name", svc.name); !found {
			rm.Add(element, conf.Attr{Key: "name", Value: svc.name})
		}
		kept = append(kept, svc.name)
	}
	nodes, _ := root.First("clusternodes")
	for _, e := range slices.Concat(nodes.Elements(), rm.All("vm"), rm.All("service")) {
		if name, _ := e.Attr("name"); !slices.Contains(kept, name) {
			e.Remove()
		}
	}
	return string(editor.Bytes())
}
