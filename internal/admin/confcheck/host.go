package confcheck

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"fangnetz/internal/host/fence"
	"fangnetz/internal/host/resource"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/resolve"
)

// Host is the cluster node on which a configuration is checked.
type Host struct {
	Name      func() (string, error)
	Addresses func() ([]net.Addr, error)
	Resolve   func(ctx context.Context, name string) ([]string, error)
	Group     func(name string) (*user.Group, error)
	// Defined reports whether libvirt has a definition of the VM. If it is nil, that check is skipped.
	Defined   func(ctx context.Context, vm string) (bool, error)
	Fence     *fence.Fencer
	Key       string // the corosync key file, if cluster.conf names none
	Home      string // directory that contains root's SSH keys; "" skips their check
	Autostart string // libvirt's autostart directory
	Resources string // directory of the resource agents
	Root      string // root directory for the OCF agents and the keyfile; "" skips their checks
	Watchdog  string // path of the watchdog device; "" skips its check
}

// Remote is the Host of a caller that cannot inspect the node, such as ccs on a workstation.
var Remote *Host

// ThisHost returns the local host, whose cluster.conf is in configDir.
func ThisHost(configDir string) *Host {
	return &Host{
		Name: os.Hostname, Addresses: net.InterfaceAddrs, Resolve: resolve.Strings, Group: user.LookupGroup,
		Fence: &fence.Fencer{Path: os.Getenv("PATH") + ":/usr/sbin:/sbin"},
		Key:   filepath.Join(configDir, "authkey"), Home: rootsHome(), Autostart: "/etc/libvirt/qemu/autostart", Resources: resource.AgentDir, Root: "/",
		Watchdog: "/dev/watchdog",
	}
}

// rootsHome returns root's home directory, which holds its SSH keys. It returns "" if the caller is not root.
func rootsHome() string {
	if os.Geteuid() != 0 {
		return ""
	}
	home, _ := os.UserHomeDir() // without a home directory there are no SSH keys to check
	return home
}

// resolveTime is the total timeout for all name lookups.
const resolveTime = 2 * time.Second

// findings reports what the proposed configuration c needs and the host lacks. `now` is the active
// configuration, or nil.
func (h *Host) findings(ctx context.Context, p Proposal, c, now *conf.Config) conf.Faults {
	doc := p.Next
	faults := h.fencing(ctx, p, c, now)
	if now != nil && !faults.Pushable() {
		faults = faults.Since(h.fencing(ctx, Proposal{Next: p.Active}, now, now))
	}
	faults = append(faults, h.undefined(ctx, p, c, now)...)
	faults = append(faults, staleRecords(p, c)...)
	faults = append(faults, programs(p, c, now)...)
	faults = append(faults, h.names(ctx, doc, c, now)...)
	if _, err := h.Group(c.AdminGroup); err != nil && c.AdminGroup != "" {
		faults = append(faults, doc.FaultAt(conf.Warning, "cman", "admin_group", c.AdminGroup,
			fmt.Sprintf("group %q does not exist on this host: only root can administer the cluster here", c.AdminGroup)))
	}
	if _, err := os.Stat(h.Watchdog); err != nil && h.Watchdog != "" {
		faults = append(faults, doc.FaultAt(conf.Advice, "cluster", "name", c.Name,
			"this host has no "+h.Watchdog+", so only a fence device can reset it if it hangs; load a watchdog driver, such as softdog"))
	}
	faults = append(faults, h.missingKey(ctx, doc, c, now)...)
	_, found := os.Stat(h.Key)
	_, waits := os.Stat(h.Key + conf.PendingKeySuffix)
	if exposure := c.Exposure(found == nil, waits == nil); exposure != "" {
		faults = append(faults, doc.FaultAt(conf.Advice, "cluster", "name", c.Name, exposure))
	}
	for _, exposed := range c.Exposed("", h.Home) {
		faults = append(faults, doc.FaultAt(conf.Warning, "", "", "", exposed))
	}
	for _, s := range c.Services {
		if added := now != nil && now.Service(s.FullName()) == nil; s.VM == nil || added { // the update turns autostart off
			continue
		}
		if _, err := os.Lstat(filepath.Join(h.Autostart, filepath.Base(s.Name)+".xml")); err == nil {
			faults = append(faults, doc.FaultAt(conf.Warning, "vm", "name", s.Name,
				fmt.Sprintf("libvirt autostarts %s when this host boots, so it could run on two nodes; run virsh autostart --disable %s", s.FullName(), s.Name)))
		}
	}
	return faults
}

// libvirtTime is the total timeout for all libvirt queries.
const libvirtTime = 2 * time.Second

// undefined warns of added VMs that no node's libvirt knows, which usually means a mistyped name.
func (h *Host) undefined(ctx context.Context, p Proposal, c, now *conf.Config) (faults conf.Faults) {
	if h.Defined == nil || now == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, libvirtTime)
	defer cancel()
	domains, complete := unmanagedDomains(p.Status)
	message := "%s is not defined in libvirt on any node; check the name (see virsh list --all)"
	if !complete {
		message = "%s is not defined in libvirt on this node or on any node that has reported; it can start only if another node defines it (see virsh list --all)"
	}
	active := now.ServicesByName()
	for _, s := range c.Services {
		needsDefinition := s.VM != nil && s.VM.XMLFile == "" && s.VM.Path == ""
		awaited, recorded := keptRecord(p.Status, s.FullName())
		if !needsDefinition || active[s.FullName()] != nil || domains[s.Name] || awaited != 0 {
			continue
		}
		found, err := h.Defined(ctx, s.Name)
		if err != nil {
			break // a failed query does not mean that the VM is undefined
		}
		text := fmt.Sprintf(message, s.FullName())
		if recorded {
			text = fmt.Sprintf("%s is not defined in libvirt on any node that has reported; it may be running outside the cluster, and waits until you disable and enable it; it then starts from its kept record", s.FullName())
		}
		if !found {
			faults = append(faults, p.Next.FaultAt(conf.Warning, "vm", "name", s.Name, text))
		}
	}
	return faults
}

// keptRecord looks a VM up in cluster.Status.KeptRecords.
func keptRecord(st *cluster.Status, service string) (awaited cluster.NodeID, recorded bool) {
	if st != nil {
		awaited, recorded = st.KeptRecords[service]
	}
	return awaited, recorded
}

// staleRecords warns of added VMs that will wait for the absent node that had them last.
func staleRecords(p Proposal, c *conf.Config) (faults conf.Faults) {
	for _, s := range c.Services {
		if awaited, _ := keptRecord(p.Status, s.FullName()); awaited != 0 {
			faults = append(faults, p.Next.FaultAt(conf.Warning, "vm", "name", s.Name, fmt.Sprintf(
				"%s may have changed on %s while it was not in cluster.conf; the cluster will not start it until that node has checked it, or until you run cmand record restore %[1]s current",
				s.FullName(), c.NodeName(awaited))))
		}
	}
	return faults
}

// unmanagedDomains returns the names of the other nodes' libvirt domains that are not in cluster.conf, and whether every
// node has reported its domains.
func unmanagedDomains(st *cluster.Status) (names map[string]bool, complete bool) {
	if st == nil {
		return nil, false
	}
	names, complete = map[string]bool{}, true
	for _, m := range st.Members {
		if m.Local {
			continue // its libvirt is queried, because a report can be seconds old
		}
		if m.Capacity == nil {
			complete = complete && m.QuorumDevice
			continue
		}
		for _, g := range m.Capacity.Unmanaged {
			names[g.Name] = true
		}
	}
	return names, complete
}

// fencing checks the fence devices against the metadata of this host's fence agents. A finding about a node
// is placed at its <clusternode> element.
func (h *Host) fencing(ctx context.Context, p Proposal, c, now *conf.Config) conf.Faults {
	metadata := func(agent string) (*fence.Metadata, error) {
		inUse := now != nil && slices.ContainsFunc(now.FenceDevices, func(d conf.FenceDevice) bool { return d.Agent == agent })
		return h.metadata(ctx, agent, p.Applying || inUse)
	}
	var faults conf.Faults
	for _, f := range fence.Findings(c, metadata) {
		element, key, value := "fencedevice", "name", f.Device
		switch {
		case f.Node != "":
			element, value = "clusternode", f.Node
		case f.Agent != "":
			key, value = "agent", f.Agent
		}
		faults = append(faults, p.Next.FaultAt(f.Severity, element, key, value, f.Message))
	}
	return faults
}

// metadata asks a fence agent for its metadata. An agent outside the host's agent directories is run only if
// `trusted` is set: the active configuration uses it, or the proposed one is being activated.
func (h *Host) metadata(ctx context.Context, agent string, trusted bool) (*fence.Metadata, error) {
	if trusted || !filepath.IsAbs(agent) || slices.Contains(filepath.SplitList(h.Fence.Path), filepath.Dir(agent)) {
		return h.Fence.Metadata(ctx, agent)
	}
	if _, err := exec.LookPath(agent); err != nil {
		return nil, fence.ErrNotInstalled
	}
	return nil, errors.New("not asked")
}

// names resolves all node names concurrently and reports the problems. A new name that does not resolve
// blocks the update, because a running cluster cannot add such a node. An existing name only causes a
// warning, because the cluster already knows that node's address.
func (h *Host) names(ctx context.Context, doc *conf.Document, c, now *conf.Config) conf.Faults {
	ctx, cancel := context.WithTimeout(ctx, resolveTime)
	defer cancel()
	type lookup struct {
		element, name string
		found         []string
		err           error
	}
	var all []*lookup
	for _, n := range c.Nodes {
		all = append(all, &lookup{element: "clusternode", name: n.Name})
		for _, alt := range n.AltNames {
			all = append(all, &lookup{element: "altname", name: alt})
		}
	}
	var wg sync.WaitGroup
	for _, l := range all {
		wg.Go(func() { l.found, l.err = h.Resolve(ctx, l.name) })
	}
	wg.Wait()

	local := h.local()
	me, _ := h.Name()
	here := c.LocalNode(me, nil)
	var faults conf.Faults
	owners := map[string]string{} // node name by address
	for _, l := range all {
		shared := slices.IndexFunc(l.found, func(a string) bool { return owners[a] != "" && owners[a] != l.name })
		wanted := conf.Warning
		if now != nil && !slices.ContainsFunc(now.Nodes, func(n conf.Node) bool { return n.Name == l.name || slices.Contains(n.AltNames, l.name) }) {
			wanted = conf.Unpushable
		}
		report := func(severity conf.Severity, format string, args ...any) {
			faults = append(faults, doc.FaultAt(severity, l.element, "name", l.name, fmt.Sprintf(format, args...)))
		}
		loopback := slices.IndexFunc(l.found, func(a string) bool {
			ip, err := netip.ParseAddr(a)
			return err == nil && ip.IsLoopback()
		})
		dns, notFound := errors.AsType[*net.DNSError](l.err)
		switch {
		case l.err != nil && notFound && dns.IsNotFound:
			report(wanted, "%q does not resolve on this host; add it to /etc/hosts on every node", l.name)
		case l.err != nil:
			// A warning suffices, because during an update every member repeats the lookup with a longer
			// timeout.
			report(conf.Warning, "%q could not be resolved within %v; add it to /etc/hosts on every node", l.name, resolveTime)
		case loopback >= 0 && len(c.Nodes) > 1:
			if len(l.found) > 1 {
				// The name has other addresses, and corosync may use one of them.
				wanted = conf.Warning
			}
			report(wanted, "%q resolves to the loopback address %s: expected its address on the cluster network", l.name, l.found[loopback])
		case shared >= 0:
			report(conf.Warning, "%q and %q both resolve to %s: each needs its own address", owners[l.found[shared]], l.name, l.found[shared])
		case here != nil && (l.name == here.Name || slices.Contains(here.AltNames, l.name)) && len(local) > 0 &&
			!slices.ContainsFunc(l.found, func(a string) bool { return local[a] }):
			report(conf.Warning, "%q is this host, but no local interface has its address %s; check /etc/hosts", l.name, strings.Join(l.found, ", "))
		}
		for _, a := range l.found {
			if owners[a] == "" {
				owners[a] = l.name
			}
		}
	}
	return append(faults, taken(doc, c, now, owners)...)
}

// taken reports services that use a node's address. Stopping such a service would remove the address and
// disconnect the node. `owners` maps each address to a node name.
func taken(doc *conf.Document, c, now *conf.Config, owners map[string]string) (faults conf.Faults) {
	seen := map[string]bool{}
	for _, svc := range c.Services {
		for _, name := range svc.Resources {
			address, isAddress := strings.CutPrefix(name, "ip:")
			ip, _, _ := strings.Cut(address, "/")
			if node := owners[ip]; isAddress && node != "" && !seen[address] {
				seen[address] = true
				severity := conf.Warning
				if now != nil && !slices.ContainsFunc(now.Services, func(s conf.Service) bool { return slices.Contains(s.Resources, name) }) {
					severity = conf.Unpushable
				}
				faults = append(faults, doc.FaultAt(severity, "ip", "address", address,
					fmt.Sprintf("%s is the address of node %q: a service needs its own address", ip, node)))
			}
		}
	}
	return faults
}

// local returns the addresses of the host's interfaces, or nil if they cannot be listed.
func (h *Host) local() map[string]bool {
	addrs, err := h.Addresses()
	if err != nil {
		return nil
	}
	local := map[string]bool{}
	for _, a := range addrs {
		if ip, ok := a.(*net.IPNet); ok {
			local[ip.IP.String()] = true
		}
	}
	return local
}
