package setup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/host/ringrules"

	"fangnetz/internal/admin/mirrorsetup"
	"fangnetz/internal/admin/witness"
	"fangnetz/internal/host/audit"
	"fangnetz/internal/host/fence"
	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/proc"
	"fangnetz/internal/sys/ssh"
	"fangnetz/internal/sys/wait"
)

// Question asks a host to check itself.
type Question struct {
	Self     string            `json:",omitempty"` // the name of the host
	Nodes    []string          // the names to resolve
	Login    []string          // the nodes to log in to
	AltNames map[string]string `json:",omitempty"` // by node; tried if the login cannot connect
	Programs []string          `json:",omitempty"` // that the host needs for fencing
	// NeedsWatchdog is set for a host that only its watchdog will fence.
	NeedsWatchdog bool `json:",omitempty"`
	// Exchange replaces all other checks. Slow lookups would make the hosts miss each other's packets.
	Exchange *Exchange
	// Witness, Mirror and Watchdog also replace the checks. Unlike them, they can change the host.
	Witness  *witness.Request     `json:",omitempty"`
	Mirror   *mirrorsetup.Request `json:",omitempty"`
	Watchdog bool                 `json:",omitempty"` // load softdog if the host has no watchdog device
	// OfferKeys asks for the SSH keys that the logins to Login lack. Trust has host keys for known_hosts, by node.
	OfferKeys bool              `json:",omitempty"`
	Trust     map[string]string `json:",omitempty"`
	// Corosync asks only whether a corosync runs that no cmand with this runtime directory has started, and for
	// Answer.BootConflicts.
	Corosync string `json:",omitempty"`
	// Networks asks only for this host's other networks, and for the addresses of Nodes.
	Networks bool `json:",omitempty"`
	// Cable is the name of a new pair. With Networks, it also asks for Network.Direct and Answer.UsesDLM. Both hosts get
	// it at the same time.
	Cable string `json:",omitempty"`
	// Via asks only for the logins to these nodes, each at the given address.
	Via map[string]string `json:",omitempty"`
	// BMC asks only for the identity of a BMC.
	BMC *Node `json:",omitempty"`
}

// Answer is what a host has found.
type Answer struct {
	Problems    []string
	Addresses   map[string]netip.Addr // that corosync would use, by node name
	Unreachable []string              `json:"Unheard"` // the nodes in Exchange.Expect whose packets did not arrive

	Networks []Network `json:",omitempty"`
	UsesDLM  bool      `json:",omitempty"` // cmand would start DLM for the host's LVM or GFS2

	BootConflicts cluster.BootConflicts `json:",omitempty"`

	Witness *witness.Reply     `json:",omitempty"`
	Mirror  *mirrorsetup.Reply `json:",omitempty"`
	Loaded  bool               `json:",omitempty"` // softdog has been loaded
	Armed   bool               `json:",omitempty"` // cmand uses the watchdog device

	Keys         Keys             `json:",omitzero"`
	Mixed        []string         `json:",omitempty"` // describes the nodes that are in another network
	Host         cluster.Identity `json:",omitzero"`
	HostUUID     string           `json:",omitempty"` // libvirt's; empty if unknown
	BMC          cluster.Identity `json:",omitzero"`
	Diagnosis    string           `json:",omitempty"` // why the login to the BMC fails, unless the cipher suite is the cause
	Rejected     bool             `json:",omitempty"` // the cause is the user or the password
	WrongCipher  bool             `json:",omitempty"`
	LowPrivilege bool             `json:",omitempty"`
	Unfit        bool             `json:",omitempty"` // the login works, but Diagnosis rules the BMC out
}

const (
	lookupTime = 10 * time.Second
	// AnswerTime limits Examine.
	AnswerTime = time.Minute
)

// Examine answers a Question on this host.
func Examine(ctx context.Context, q Question) Answer {
	switch {
	case q.Exchange != nil:
		return q.Exchange.run(ctx)
	case q.Witness != nil:
		return Answer{Witness: new(witness.Host{}.Do(ctx, *q.Witness))}
	case q.Mirror != nil:
		return Answer{Mirror: new(mirrorsetup.Do(ctx, *q.Mirror))}
	case q.Corosync != "":
		return otherCorosync(q.Corosync)
	case q.Networks:
		return otherNetworks(ctx, q)
	case q.Via != nil:
		return loginsVia(ctx, q.Via)
	case q.Watchdog:
		return loadWatchdog(ctx, "")
	case q.OfferKeys:
		return offerKeys(ctx, q.Login, q.AltNames)
	case q.Trust != nil:
		return trust(ctx, q.Trust)
	case q.BMC != nil:
		return AskBMC(ctx, &fence.Fencer{}, *q.BMC)
	}
	a := Answer{Addresses: map[string]netip.Addr{}}
	identity := make(chan cluster.Identity)
	go func() { identity <- (&fence.Fencer{}).HostIdentity(ctx) }()
	uuid := make(chan string)
	go func() { uuid <- hostUUID(ctx) }()
	for _, program := range []string{"cmand", "corosync", "virsh"} {
		if _, err := exec.LookPath(program); err != nil {
			a.Problems = append(a.Problems, program+" is not installed")
		}
	}
	for _, program := range q.Programs {
		if _, err := exec.LookPath(program); err != nil {
			a.Problems = append(a.Problems, program+" is not installed; run "+fence.InstallCommand(program))
		}
	}
	if q.NeedsWatchdog {
		if err := checkWatchdog(ctx, ""); err != nil {
			a.Problems = append(a.Problems, "without a BMC, it needs a watchdog device, but "+err.Error())
		}
	}
	a.resolve(ctx, q.Nodes)
	a.Mixed = audit.MixedNetworks(ctx, q.Self, slices.Sorted(maps.Keys(a.Addresses)))
	var keyless []string
	for i, err := range wait.Map(q.Login, len(q.Login), func(name string) error { return dial(ctx, ssh.Destination{Host: name}, q.AltNames) }) {
		if name := q.Login[i]; ssh.LacksKeys(err) {
			keyless = append(keyless, name)
		} else if err != nil {
			a.Problems = append(a.Problems, fmt.Sprintf("cannot log in to %s: %v; try %s", name, err, readiness.LoginRemedy(name, err)))
		}
	}
	if len(keyless) > 0 {
		a.Problems = append(a.Problems, "cannot log in to "+strings.Join(keyless, ", ")+": "+MissingKeys)
	}
	a.Host, a.HostUUID = <-identity, <-uuid
	return a
}

// RedfishCommand is the hidden command of cmand that answers Question.BMC for Redfish. ccs has no HTTP client.
const RedfishCommand = "examine-redfish"

// AskBMC answers Question.BMC.
func AskBMC(ctx context.Context, f *fence.Fencer, n Node) (a Answer) {
	var err error
	a.BMC, err = f.BMCIdentity(ctx, conf.FenceDevice{Agent: n.Agent(), Attrs: n.Device()})
	switch {
	case err == nil:
	case errors.Is(err, fence.ErrCipher):
		a.WrongCipher = true
	case errors.Is(err, fence.ErrPrivilege):
		a.Diagnosis, a.LowPrivilege = err.Error()+"; it needs Operator or Administrator", true
	case errors.Is(err, fence.ErrCertificate):
		a.Diagnosis = err.Error() + "; install its CA's certificate on all nodes, or add --ssl-insecure to accept any certificate"
	case errors.Is(err, fence.ErrSeveralSystems):
		a.Diagnosis, a.Unfit = err.Error()+"; see cluster-fencing(5)", true
	default:
		a.Diagnosis, a.Rejected = err.Error(), errors.Is(err, fence.ErrRejected)
	}
	return a
}

func otherCorosync(runDir string) (a Answer) {
	pid, _ := proc.Daemon{LockFile: ringrules.LockFile}.PID() // cmand reports an unreadable lock when it starts
	if pid != 0 && !proc.HasArgument(pid, filepath.Join(runDir, ringrules.ConfName)) {
		a.Problems = []string{fmt.Sprintf("another corosync runs as process %d, so the host may be a node of a Pacemaker or Proxmox cluster; "+
			"stopping it can shut down that cluster's guests, so see %s", pid, ringrules.Guide)}
	}
	a.BootConflicts = ringrules.BootConflicts(os.DirFS("/"))
	return a
}

// MissingKeys describes an error for which ssh.LacksKeys is true.
const MissingKeys = "an SSH key is missing or refused; use ssh-copy-id, or let --setup or --joinnode install it, on a terminal and without --dry-run"

// resolve looks all nodes up. It omits those whose addresses cannot carry cluster traffic.
func (a *Answer) resolve(ctx context.Context, names []string) {
	ctx, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()
	candidates := map[string][]netip.Addr{}
	for i, found := range wait.Map(names, len(names), func(name string) []netip.Addr {
		found, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", name) // an error leaves it empty
		return found
	}) {
		var usable []netip.Addr
		for _, address := range found {
			if !address.IsLoopback() || len(names) == 1 { // a single node runs without corosync
				usable = append(usable, address.Unmap())
			}
		}
		switch {
		case len(found) == 0:
			a.Problems = append(a.Problems, fmt.Sprintf("the name %s does not resolve; add it to /etc/hosts", names[i]))
		case len(usable) == 0:
			a.Problems = append(a.Problems, fmt.Sprintf("the name %s resolves to a loopback address; give it its cluster address in /etc/hosts", names[i]))
		default:
			candidates[names[i]] = usable
		}
	}
	a.Addresses = ringrules.Choose(candidates)
}

func dial(ctx context.Context, to ssh.Destination, altNames map[string]string) error {
	ctx, cancel := context.WithTimeout(ctx, AnswerTime/2)
	defer cancel()
	var dialer ssh.Dialer
	if alt := altNames[to.Host]; alt != "" {
		dialer.Names = func(name string) []string { return []string{name, alt} }
	}
	conn, err := dialer.Dial(ctx, to)
	if err == nil {
		conn.Close()
	}
	return err
}
