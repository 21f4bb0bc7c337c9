package daemon

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"fangnetz/internal/core/fencewait"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/hardstop"
	"fangnetz/internal/sys/wait"
)

const (
	ledgerFormat = 1
	// aliveInterval is the time between two updates of the ledger file's modification time. After a power failure,
	// that is the last time at which the host is known to have been up.
	aliveInterval = 30 * time.Second
	// ledgerPause limits the rate of writes while many services change.
	ledgerPause = time.Second
	// stopsPerMessage limits the size of a multicast.
	stopsPerMessage = 100
)

// storedLedger is the content of hard-stops.json in the state directory.
type storedLedger struct {
	Format  int    `json:"format"`
	Cluster string `json:"cluster"`
	BootID  string `json:"boot_id"`
	hardstop.Ledger
}

// hardStops keeps this member's hardstop.Ledger on disk, and exchanges its stops with the other members. It has a
// lock, because an exiting daemon destroys guests after its event loop has ended.
type hardStops struct {
	*link
	o       *Options
	history *history
	unsaved chan struct{} // signaled when the file is out of date
	unsent  chan struct{} // signaled when `news` has grown
	// wentDown is the last sign of life of this host's previous boot, if that has ended without a shutdown.
	wentDown int64

	// The loop owns these fields.
	followDue bool
	saveDue   bool
	members   cluster.NodeIDs
	losses    map[cluster.NodeID]hardstop.Loss // of the nodes that are neither fenced nor back

	saving chan struct{} // full while hardStops.save runs

	mu     sync.Mutex
	ledger hardstop.Ledger
	config *conf.Config
	news   []hardstop.Stop // those to multicast

	departures map[string]*departure // by service
}

// openHardStops reads the ledger, and accounts for the guests that have ended with the host's previous boot.
func openHardStops(l *link, o *Options, past *history) *hardStops {
	h := &hardStops{link: l, o: o, history: past, config: l.conf(), losses: map[cluster.NodeID]hardstop.Loss{}, departures: map[string]*departure{},
		unsaved: make(chan struct{}, 1), unsent: make(chan struct{}, 1), saving: make(chan struct{}, 1)}
	stored, alive, err := readLedger(h.path())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		l.log.Warn("cannot read which guests were running; a failure of this host may go unreported", "file", h.path(), "err", err)
	}
	if err != nil || stored.Cluster != h.config.Name {
		return h
	}
	h.ledger = stored.Ledger
	h.ledger.Reopen(h.self, alive, stored.BootID != o.Self.BootID && o.Self.Unclean)
	if stored.BootID == o.Self.BootID {
		return h
	}
	// A host that has shut down gracefully may have left guests to libvirt, as in maintenance mode.
	if o.Self.Unclean {
		h.wentDown = alive
		for _, service := range h.ledger.Running(h.self) {
			s := h.end(service, hardstop.Cause{Kind: hardstop.HostDown, At: alive})
			if !h.ledger.Runs[service].Migrating { // only the other members know whether the guest has arrived
				h.noteHostDown(s)
			}
		}
	}
	h.ledger.Forget(h.self)
	h.ledger.Absences = nil // those nodes may have been back meanwhile
	wait.Wake(h.unsaved)
	return h
}

func (h *hardStops) path() string { return filepath.Join(h.o.StateDir, "hard-stops.json") }

// readLedger also returns the modification time of the file.
func readLedger(path string) (stored storedLedger, alive int64, _ error) {
	info, err := os.Stat(path)
	if err != nil {
		return stored, 0, err
	}
	text, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(text, &stored)
	}
	if err == nil && stored.Format != ledgerFormat {
		err = fmt.Errorf("format %d is not supported", stored.Format)
	}
	maps.DeleteFunc(stored.Runs, func(_ string, r *hardstop.Run) bool { return r == nil })
	return stored, info.ModTime().UnixMilli(), err
}

// noteHostDown adds a history entry for a stop that no member has seen.
func (h *hardStops) noteHostDown(s hardstop.Stop) {
	h.history.add(cluster.Entry{Began: now(), Ended: now(), Service: s.Service, What: cluster.EntryDestroy, From: s.Node,
		Reason: "switched off hard: " + s.NodeName + " went down without a shutdown shortly after " + time.UnixMilli(s.At).Format(time.DateTime)})
}

// end records the end of a run on this node. The caller holds h.mu, or is the only goroutine.
func (h *hardStops) end(service string, c hardstop.Cause) hardstop.Stop {
	c.Reason = h.config.Secrets.Redact(c.Reason)
	s := h.ledger.End(hardstop.Stop{Service: service, Node: h.self, NodeName: h.config.NodeName(h.self), Cause: c, Noticed: now()})
	h.publish(s)
	return s
}

// publish has stops saved and multicast. The caller holds h.mu.
func (h *hardStops) publish(stops ...hardstop.Stop) {
	h.news = append(h.news, stops...)
	wait.Wake(h.unsent)
	wait.Wake(h.unsaved)
}

// serviceOf returns the service that is or contains a VM. The caller holds h.mu.
func (h *hardStops) serviceOf(vm string) (service string, nested bool) {
	if h.config.Service("vm:"+vm) == nil {
		if i := slices.IndexFunc(h.config.Services, func(s conf.Service) bool { return slices.Contains(s.VMs, vm) }); i >= 0 {
			return h.config.Services[i].FullName(), true
		}
	}
	return "vm:" + vm, false
}

// destroyed records that this node has killed a VM.
func (h *hardStops) destroyed(vm string, c hardstop.Cause) {
	h.mu.Lock()
	defer h.mu.Unlock()
	service, nested := h.serviceOf(vm)
	if nested {
		c.Reason = "VM " + vm + ": " + c.Reason
	}
	c.Kind = hardstop.Destroyed
	h.end(service, c)
}

// noteEntry takes the manager's history entries. It runs on the loop, before the pass of `follow` that drops the runs
// of a fenced node.
func (h *hardStops) noteEntry(e cluster.Entry) {
	switch {
	case e.What == cluster.EntryEvict:
		h.losses[e.To] = hardstop.Loss{Eviction: e.Reason}
	case e.What == cluster.EntryFence && e.Result == cluster.Success:
		h.mu.Lock()
		defer h.mu.Unlock()
		h.ledger.ForgetMissed(h.self)
		for _, s := range h.ledger.Fence(e, h.losses[e.To], now()) {
			h.publish(s)
			if s.Service != "" && s.At <= h.wentDown { // this host went down too, so the history has nothing about the failure
				h.noteHostDown(s)
			}
		}
		delete(h.losses, e.To)
	case e.Service != "":
		h.mu.Lock()
		defer h.mu.Unlock()
		for _, s := range h.ledger.NoteArrival(e) {
			if s.Survived {
				h.publish(s)
			} else if s.Kind == hardstop.HostDown {
				h.noteHostDown(s)
			}
		}
	}
}

// backdate is hardstop.Ledger.Backdate.
func (h *hardStops) backdate(e cluster.Entry) cluster.Entry {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.ledger.Backdate(e)
}

// followAbsences keeps the first loss of each node until it is fenced or back. The caller holds h.mu.
func (h *hardStops) followAbsences(m *rgmanager.Manager) {
	absences := map[cluster.NodeID]hardstop.Absence{}
	for _, n := range h.config.Nodes {
		first, known := h.ledger.Absences[n.ID]
		if loss := h.losses[n.ID]; m.MustBeFenced(n.ID) && m.FenceWait(n.ID).Cause == fencewait.Alive {
			loss.CutOff = true
			h.losses[n.ID] = loss
		}
		missing := m.MustBeFenced(n.ID) || !m.Quorate && !h.members.Has(n.ID)
		if cause := m.LossCause(n.ID); cause != "" {
			absences[n.ID] = hardstop.Absence{Since: cmp.Or(first.Since, now()), Cause: cause}
		} else if known && missing {
			first.Inherited = true
			absences[n.ID] = first
		}
	}
	h.saveDue = h.saveDue || !maps.Equal(absences, h.ledger.Absences)
	h.ledger.Absences = absences
}

// noteEvent takes the events that the manager has applied. It runs on the loop.
func (h *hardStops) noteEvent(ev rgmanager.Event) {
	h.followDue = true
	if p, ok := ev.(rgmanager.Probed); ok {
		delete(h.losses, p.Node)
		h.saveDue = true // a report from the file must match the runs as a new member sees them
	}
}

// follow updates the runs after the manager has changed. It runs on the loop.
func (h *hardStops) follow() {
	m := h.core.Manager()
	if !h.followDue || m == nil {
		return
	}
	h.followDue = false
	h.mu.Lock()
	defer h.mu.Unlock()
	h.config = m.Conf()
	h.followAbsences(m)
	var changed bool
	if m.Quorate {
		h.followDepartures(m)
		changed = h.ledger.Follow(m.Placements(), m.Shown(m.Now), now())
	} else {
		h.ledger.DoubtArrivals(h.self)
		changed = h.ledger.LoseSight(now())
	}
	if changed || h.saveDue {
		h.saveDue = false
		wait.Wake(h.unsaved)
	}
}

// viewed notes the nodes that a test of the fencing has taken down, and sends the recent stops to new members. It runs
// on the loop.
func (h *hardStops) viewed(v cluster.View) {
	if m := h.core.Manager(); m != nil {
		tests := slices.ContainsFunc(slices.Collect(maps.Values(m.Audits())), func(a cluster.Audit) bool { return a.Testing })
		for _, left := range v.Left {
			if tests {
				h.losses[left.Node] = hardstop.Loss{Test: true}
			}
		}
	}
	joined := slices.DeleteFunc(slices.Clone(v.Members), h.members.Has)
	h.members = v.Members
	if len(joined) == 0 {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, id := range joined {
		if s, ok := h.ledger.LastFencing(id); ok && !s.IsRecent(time.Now()) { // for hardstop.Ledger.ForgetMissed
			h.publish(s)
		}
	}
	h.publish(h.recent()...)
}

// receive merges the stops that a member has multicast, and completes what that member lacks.
func (h *hardStops) receive(stops []hardstop.Stop) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, s := range stops {
		merged, isNew, reply := h.ledger.Receive(s)
		certain := !merged.Survived && !h.ledger.MayHaveMigrated(merged)
		if isNew && merged.Kind == hardstop.HostDown && certain {
			h.noteHostDown(merged)
		}
		if reply {
			h.publish(merged)
		}
	}
	wait.Wake(h.unsaved)
}

// markTold records that a script has reported stops. The members get that before any later multicast.
func (h *hardStops) markTold(ctx context.Context, script string, stops []hardstop.Stop) {
	h.mu.Lock()
	for i, s := range stops {
		s.Told = append(s.Told, script)
		stops[i], _ = h.ledger.Add(s)
	}
	h.mu.Unlock()
	wait.Wake(h.unsaved)
	h.multicast(ctx, stops)
}

func (h *hardStops) multicast(ctx context.Context, stops []hardstop.Stop) {
	for part := range slices.Chunk(stops, stopsPerMessage) {
		h.broadcastUnreplicated(ctx, unreplicated{HardStops: part})
	}
}

// recent returns a copy of the recent stops. The caller holds h.mu.
func (h *hardStops) recent() []hardstop.Stop {
	at := time.Now()
	return slices.DeleteFunc(slices.Clone(h.ledger.Stops), func(s hardstop.Stop) bool { return !s.IsRecent(at) })
}

// entries returns the hard stops of a service as history entries.
func (h *hardStops) entries(service string) (entries []cluster.Entry) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, s := range h.ledger.Stops {
		if service != "" && s.Service == service && !s.Survived && s.NeedsMessage() {
			entries = append(entries, s.Entry(h.config.NodeName))
		}
	}
	return entries
}

// HardStops returns the recent hard stops of the whole cluster, as far as this member knows them.
func (d *Daemon) HardStops(context.Context) ([]hardstop.Stop, error) {
	d.hardStops.mu.Lock()
	defer d.hardStops.mu.Unlock()
	return slices.DeleteFunc(d.hardStops.recent(), func(s hardstop.Stop) bool { return s.Survived }), nil
}

// share multicasts the news until ctx is canceled.
func (h *hardStops) share(ctx context.Context) {
	for {
		select {
		case <-h.unsent:
		case <-ctx.Done():
			return
		}
		h.mu.Lock()
		news := h.news
		h.news = nil
		h.mu.Unlock()
		h.multicast(ctx, news)
	}
}

// keep writes the file after each change, until ctx is canceled.
func (h *hardStops) keep(ctx context.Context) {
	for failed := false; ; wait.Sleep(ctx, ledgerPause) {
		select {
		case <-ctx.Done():
			return
		case <-h.unsaved:
		case <-time.After(aliveInterval):
			if at := time.Now(); !failed && os.Chtimes(h.path(), at, at) == nil {
				continue
			}
		}
		err := h.save()
		if err != nil && !failed {
			h.log.Warn("cannot save which guests are running; a power failure may go unreported", "err", err)
		}
		failed = err != nil
	}
}

// flush writes the file as the daemon exits. A node that has `left` will not learn how the runs end.
func (h *hardStops) flush(left bool) {
	if left {
		h.mu.Lock()
		clear(h.ledger.Runs)
		h.mu.Unlock()
	}
	if err := h.save(); err != nil {
		h.log.Warn("cannot save which guests are running", "err", err)
	}
}

func (h *hardStops) save() error {
	h.saving <- struct{}{}
	defer func() { <-h.saving }()
	h.mu.Lock()
	stored := storedLedger{ledgerFormat, h.config.Name, h.o.Self.BootID, h.ledger.Clone()}
	h.mu.Unlock()
	text, err := json.Marshal(stored)
	if err == nil {
		err = h.o.Disk.WriteFile(h.path(), append(text, '\n'), historyMode)
	}
	if err != nil {
		return err
	}
	at := time.Now()
	return os.Chtimes(h.path(), at, at)
}
