package resource

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	settleTime     = 20 * time.Second // timeout for each agent
	settleParallel = 8                // services that are stopped concurrently
	settledFile    = "settled"
)

// settledServices is the content of settledFile: the configured services that have had their
// initial stop on this node.
type settledServices struct {
	Format   int      `json:"format"`
	Services []string `json:"services"`
}

// Settle performs the initial stop of services. Each service is stopped once after a boot, and again whenever
// it is added to cluster.conf, in case the service was started outside the cluster
// (docs/dev/rhcs/services.md, "The group around the tree"). Host.Running is reliable for a service only after
// its initial stop. The first call in a daemon also stops services that were removed from cluster.conf.
func (h *Host) Settle(ctx context.Context, text string) error {
	h.settling.Lock()
	defer h.settling.Unlock()
	if text == h.settledText {
		return nil
	}
	tree := &Tree{}
	if len(h.Running()) > 0 || strings.Contains(text, "<service") { // a cluster with only VMs need not load the agents
		r, err := h.read(ctx, text)
		if err != nil {
			return err
		}
		tree = r.tree
	}
	var services []string
	for _, p := range tree.Groups {
		if p.Resource.Type.Name == "service" {
			services = append(services, p.Resource.FullName())
		}
	}
	if h.settledText == "" {
		h.settled = h.runner.Journal.loadSettled(services)
		h.stopRemoved(ctx, tree)
	}
	var wg sync.WaitGroup
	slots := make(chan struct{}, settleParallel)
	for _, name := range services {
		if !slices.Contains(h.settled, name) {
			slots <- struct{}{}
			wg.Go(func() {
				defer func() { <-slots }()
				h.initialStop(ctx, tree.group(name))
			})
		}
	}
	wg.Wait()
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err := h.runner.Journal.saveSettled(services); err != nil {
		return err
	}
	h.settled, h.settledText = services, text
	return nil
}

func (h *Host) stopRemoved(ctx context.Context, tree *Tree) {
	for _, name := range h.Running() {
		if tree.group(name) != nil {
			continue
		}
		h.Note(name, "stopping service because it was removed from cluster.conf")
		if err := h.runner.UndoWithin(ctx, name, settleTime); err != nil {
			h.Note(name, "cannot stop removed service: "+err.Error())
		}
	}
}

// mayBeActive reports whether a resource may still be active after its initial stop failed.
func (h *Host) mayBeActive(ctx context.Context, c Call, stopErr error) bool {
	const commandNotFound, lsbStopped = 127, 3
	absent := func(code int) bool { return code == notInstalled || code == commandNotFound }
	if failed, ok := errors.AsType[*AgentError](stopErr); ok && failed.Refused && c.Type == "ip" {
		return false // the address is invalid or belongs to the host
	} else if ok && failed.Active {
		return true
	}
	c.Action = "status"
	status := exitCode(h.runner.Do(ctx, c))
	switch {
	case status == 0:
		return true
	case ctx.Err() != nil, status == notRunning, absent(status), absent(exitCode(stopErr)):
		return false
	case status < 0:
		return true // the status check gave no exit status
	case c.Type == "script":
		return status > lsbStopped
	}
	// The agents of the standard RHCS types can report a stopped resource with codes other than notRunning,
	// for example when their configuration is on a file system that is not mounted here.
	_, ocf := heartbeats[c.Type]
	standard := ocf || substitutes[c.Type] != nil || c.Type == "lvm" || c.Type == "drbd"
	return !standard
}

// initialStop stops a service, unless the journal of started resources has records for it. A resource that
// fails to stop and may be active is added to the journal, which keeps other nodes from starting the service.
func (h *Host) initialStop(ctx context.Context, p *TreeNode) {
	name, journal := p.Resource.FullName(), h.runner.Journal
	_, free, err := h.take(ctx, name, false)
	if err != nil {
		return
	}
	defer free()
	if len(journal.Records(name)) > 0 {
		return
	}
	unrecorded := NewRunner(func(ctx context.Context, c Call) error {
		if c.Others = len(journal.others(c)); c.Others > 0 && c.Type != "clusterfs" {
			return nil // a running service shares the resource
		}
		c.First = true
		err := h.runner.Do(ctx, c)
		if err != nil && h.mayBeActive(ctx, c, err) {
			return errors.Join(err, journal.put(c, Failed))
		}
		return err
	}, &Journal{groups: map[string][]*Record{}})
	unrecorded.turns = h.runner.turns
	if err := unrecorded.StopWithin(ctx, p, settleTime); err != nil && ctx.Err() == nil {
		h.Note(name, "initial stop of the service failed: "+err.Error())
	}
}

// loadSettled returns the services whose initial stop an earlier daemon has done since the boot. Release
// 0.2.0 wrote an empty file, which means all configured services.
func (j *Journal) loadSettled(configured []string) []string {
	if j.dir == "" {
		return nil
	}
	text, err := os.ReadFile(filepath.Join(j.dir, settledFile))
	if err == nil && len(text) == 0 {
		return configured
	}
	var stored settledServices
	if err != nil || json.Unmarshal(text, &stored) != nil || stored.Format != 1 {
		return nil // repeating the initial stop is safe
	}
	return stored.Services
}

func (j *Journal) saveSettled(services []string) error {
	if j.dir == "" {
		return nil
	}
	file := filepath.Join(j.dir, settledFile)
	if len(services) == 0 {
		return os.RemoveAll(file)
	}
	text, err := json.Marshal(settledServices{1, services})
	if stored, _ := os.ReadFile(file); err != nil || slices.Equal(stored, text) {
		return err
	}
	return j.disk.Replace(file, text, 0o600)
}
