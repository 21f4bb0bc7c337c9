// Package readiness answers one question without starting anything: can this VM
// start on this node? It compares a libvirt definition with the node's storage,
// networks, secrets, firmware, CPU and devices.
//
// The answer is advisory. cmand doctor, clusvcadm --dry-run and the status show it,
// but no placement or recovery decision depends on it. Only a live migration is refused for it.
package readiness

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"fangnetz/internal/cluster"
	"fangnetz/internal/conf"
	"fangnetz/internal/domxml"
)

// Problem is one unmet requirement of a VM.
type Problem struct {
	Need     cluster.Need
	Severity cluster.Severity
	Check    string // the subject, as in the findings of cmand doctor
	Text     string // names the object, but neither the VM nor the node
	Command  string `json:",omitempty"` // fixes the problem or shows more
}

// Problems are the result for one VM. None means that the VM is ready.
type Problems []Problem

// maxSummary limits a summary, which every node keeps in memory, in bytes.
const maxSummary = 400

// Summary joins the texts of the problems of the given severities.
func (ps Problems) Summary(of ...cluster.Severity) string {
	var texts []string
	for _, p := range ps {
		if slices.Contains(of, p.Severity) {
			texts = append(texts, p.Text)
		}
	}
	text := strings.Join(texts, "; ")
	if len(text) > maxSummary {
		text = strings.ToValidUTF8(text[:maxSummary], "") + "..."
	}
	return text
}

// Request says what to check.
type Request struct {
	VMs []conf.Service
	// MigrateTo names, by service, the nodes to which this node might migrate the VM.
	MigrateTo map[string][]string
	// Live is the definition with which the only VM runs. It replaces that of the next start.
	Live    string
	Timeout time.Duration
}

// Report is one node's answer.
type Report struct {
	HostUUID string              `json:",omitempty"` // libvirt's; empty if unknown
	Problems map[string]Problems `json:",omitempty"` // by service; ready VMs are left out
	Hooks    bool                `json:",omitempty"` // libvirt has QEMU hook scripts; set only with Request.Live
}

// Node is what the check may use of the local node.
type Node struct {
	Root string // prefix of all paths; empty except in tests
	// Definition returns the XML from which the cluster would start the VM. If it is
	// empty, the definition in the node's libvirt is checked.
	Definition func(svc conf.Service) (string, error)
	// Libvirt returns the libvirtd that the VM belongs to.
	Libvirt func(svc conf.Service) (Libvirt, error)
	// Login connects to libvirtd on another node as a migration of the VM would.
	Login func(ctx context.Context, svc conf.Service, node string) error
}

const (
	workers   = 4                // fewer than libvirtd's max_workers, which starts and stops need too
	vmTimeout = 15 * time.Second // after which a worker abandons a VM whose storage hangs
)

// Check examines the VMs of a request and returns within its timeout. System calls on
// storage that hangs are left behind, so a daemon should call it in a child process.
func Check(ctx context.Context, n Node, req Request) Report {
	ctx, cancel := context.WithTimeout(ctx, req.Timeout)
	defer cancel()
	r := &round{Node: n, migrateTo: req.MigrateTo, report: Report{Problems: map[string]Problems{}}}
	if req.Live != "" {
		r.Definition = func(conf.Service) (string, error) { return req.Live, nil }
		r.report.Hooks = n.hasHooks()
	}
	queue := make(chan conf.Service)
	var wg sync.WaitGroup
	for range workers {
		wg.Go(func() {
			for svc := range queue {
				r.checkInTime(ctx, svc)
			}
		})
	}
	for _, svc := range req.VMs {
		queue <- svc
	}
	close(queue)
	wg.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.report
}

// round is the state of one call of Check.
type round struct {
	Node
	migrateTo map[string][]string
	answers   sync.Map // see cached

	mu     sync.Mutex // guards report and vmCheck.problems
	report Report
}

// vmCheck is the examination of one VM.
type vmCheck struct {
	*round
	svc      conf.Service
	domain   domxml.Domain
	libvirt  Libvirt
	subject  string // of the step that runs
	problems Problems
}

func (r *round) checkInTime(ctx context.Context, svc conf.Service) {
	c := &vmCheck{round: r, svc: svc}
	done := make(chan struct{})
	if ctx.Err() == nil {
		go func() { c.run(ctx); close(done) }()
	}
	late := Problems{{cluster.Need{}, cluster.Unknown, "disks", "the check timed out because storage or libvirtd does not respond", "dmesg | tail; virsh list"}}
	select {
	case <-done:
		late = nil
	case <-ctx.Done():
	case <-time.After(vmTimeout):
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if all := slices.Concat(c.problems, late); len(all) > 0 {
		r.report.Problems[svc.FullName()] = all
	}
}

func (c *vmCheck) run(ctx context.Context) {
	if !c.connect(ctx) || !c.readDefinition(ctx) {
		return
	}
	for _, step := range []struct {
		subject string
		check   func(context.Context)
	}{
		{"processors", c.platform}, {"bridges", c.networks}, {"secrets", c.secrets},
		{"devices", c.devices}, {"disks", c.storage}, {"libvirt", c.identity}, {"ssh", c.login},
	} {
		c.subject = step.subject
		step.check(ctx)
	}
}

// connect reports whether the VM's libvirtd responds.
func (c *vmCheck) connect(ctx context.Context) bool {
	c.subject = "libvirt"
	err := errors.Join(c.svc.VM.StartRefusals()...)
	if err == nil {
		c.libvirt, err = c.Libvirt(c.svc)
	}
	if err != nil {
		c.add(cluster.Blocker, "ccs_tool check", "%v", err)
		return false
	}
	uuid, err := cached(c, "host UUID", "", func() (string, error) { return c.libvirt.HostUUID(ctx) })
	if !c.require(err, "libvirtd", "systemctl restart libvirtd || systemctl restart virtqemud") {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.report.HostUUID = uuid
	return true
}

func (c *vmCheck) readDefinition(ctx context.Context) bool {
	c.subject = "disks"
	command := "virsh dumpxml " + quote(c.svc.Name) + "; virsh define FILE"
	text, err := c.Definition(c.svc)
	if text == "" && err == nil {
		if text, err = c.libvirt.Definition(ctx, c.svc.Name); err != nil {
			// Not a blocker: a start also asks the other nodes for a definition.
			c.add(cluster.Unknown, command, "no definition is available (%v); define the VM on the node that will start it first", err)
			return false
		}
	}
	if err == nil {
		c.domain, err = domxml.Parse(text)
	}
	switch {
	case err != nil:
		c.add(cluster.Blocker, command, "cannot use the definition: %v", err)
	case c.domain.Name != c.svc.Name:
		c.add(cluster.Blocker, command, "the definition is for a VM named %q", c.domain.Name)
	}
	return err == nil
}

func (c *vmCheck) login(ctx context.Context) {
	for _, node := range c.migrateTo[c.svc.FullName()] {
		c.loginTo(ctx, node)
	}
}

func (c *vmCheck) loginTo(ctx context.Context, node string) {
	route := [...]string{node, c.svc.VM.Mapping, c.svc.VM.MigrationURI}
	switch err := cachedError(c, "login", route, func() error { return c.Login(ctx, c.svc, node) }); {
	case err != nil && ctx.Err() != nil:
		c.add(cluster.Unknown, "ssh "+quote(node), "the SSH login to %s timed out", node)
	case err != nil:
		c.add(cluster.MigrationBlocker, LoginRemedy(node, err), "cannot connect to %s: %v", node, err)
	}
}

func (c *vmCheck) add(s cluster.Severity, command, format string, args ...any) {
	p := Problem{cluster.Need{}, s, c.subject, fmt.Sprintf(format, args...), command}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !slices.Contains(c.problems, p) {
		c.problems = append(c.problems, p)
	}
}

// require turns the error of a lookup into a problem, and reports whether there was none.
func (c *vmCheck) require(err error, object, command string) bool {
	if unmet, ok := errors.AsType[Unmet](err); ok {
		c.add(cluster.Blocker, command, "%s %s", object, unmet)
	} else if err != nil {
		c.add(cluster.Unknown, "", "cannot check %s: %v", object, err)
	}
	return err == nil
}

// cached asks each question once per round and libvirtd: VMs share most requirements.
func cached[K comparable, T any](c *vmCheck, question string, about K, ask func() (T, error)) (T, error) {
	once, _ := c.answers.LoadOrStore([...]any{c.svc.VM.HypervisorURI, question, about}, sync.OnceValues(ask))
	return once.(func() (T, error))()
}

func cachedError[K comparable](c *vmCheck, question string, about K, ask func() error) error {
	_, err := cached(c, question, about, func() (struct{}, error) { return struct{}{}, ask() })
	return err
}

// quote makes a name one word of a suggested shell command.
func quote(s string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-+.,/:@="
	if s != "" && strings.Trim(s, plain) == "" {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

// HostUUIDCommand gives a node a host UUID of its own.
const HostUUIDCommand = `echo "host_uuid = \"$(cat /proc/sys/kernel/random/uuid)\"" >>/etc/libvirt/libvirtd.conf; systemctl restart libvirtd` +
	" # remove an existing host_uuid line first; with modular daemons use virtqemud.conf"

// MigrationProblem returns why a VM cannot be live-migrated between the nodes of two
// reports, or the empty string.
func MigrationProblem(service string, source, target Report) string {
	if source.HostUUID != "" && source.HostUUID == target.HostUUID {
		return "both nodes have the host UUID " + source.HostUUID + "; set a unique host_uuid in /etc/libvirt/libvirtd.conf"
	}
	if text := source.Problems[service].Summary(cluster.MigrationBlocker); text != "" {
		return text
	}
	return target.Problems[service].Summary(cluster.Blocker)
}
