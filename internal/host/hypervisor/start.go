package hypervisor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/model/vmrecord"
)

// programInterval is the time between attempts of a status_program during a start.
const programInterval = 5 * time.Second

// Start starts the VM of svc. It returns when libvirt reports the VM as running and its status_program has
// succeeded. It does nothing if the VM is already running.
//
// Start uses the first of these sources that exists (docs/dev/rhcs/rgmanager.md, "Virtual machines:
// actions"): the saved state in the snapshot directory; the xmlfile or a file in a path directory, which is
// created as a transient domain; the definition argument, which becomes the persistent definition; the
// persistent definition on this host. A file that exists but cannot be read is an error.
//
// Autostart is disabled for a persistent domain, so that libvirtd does not start it at boot outside
// cluster control. A managed save image is discarded, because the VM may have run on another node since
// the save, unless the context has cluster.Orders.Resumes.
//
// It is an error if a domain with the same name but a different UUID exists, running or not. If libvirtd
// does not reply, Start retries until svc.VM.StartTimeout expires, whose default grows with the VM's memory.
// Every error is a *StartError.
func (h *Host) Start(ctx context.Context, svc conf.Service, definition string) error {
	return h.StartFrom(ctx, svc, vmrecord.Record{Definition: definition})
}

// StartFrom is like Start, but uses the VM's replicated record. The caller must first write the record's
// state files with InstallState. The VM starts on the disks that it last ran on, and never writes to one of
// their backing files or to a local file in the place of a shared one.
func (h *Host) StartFrom(ctx context.Context, svc conf.Service, record vmrecord.Record) error {
	if svc.VM == nil {
		return &StartError{VM: svc.Name, Err: fmt.Errorf("%s is not a virtual machine", svc.FullName())}
	}
	began := time.Now()
	limited, cancel := withLimit(ctx, orDefault(svc.VM.StartTimeout, h.limits.start))
	defer cancel()
	from, definition, runs, err := h.prepareStart(limited, svc, record)
	if err == nil && !runs {
		limit := h.startLimit(svc, definition)
		limited, cancel := context.WithDeadlineCause(ctx, began.Add(limit), timedOut(limit))
		defer cancel()
		runs, err = h.start(limited, svc, from, definition)
	}
	if err != nil {
		domain, _ := domxml.Parse(definition) // an invalid definition has no disks
		hasMedium := slices.ContainsFunc(domain.Disks, domain.Dispensable) || len(record.TemporaryImages()) > 0
		return &StartError{VM: svc.Name, Begun: runs, Err: err, hasMedium: hasMedium}
	}
	h.startNotes.Delete(svc.Name)
	return nil
}

// startLimit returns how long the start of a VM may take.
func (h *Host) startLimit(svc conf.Service, definition string) time.Duration {
	return orDefault(svc.VM.StartTimeout, h.limits.start+h.limits.forMemory(domxml.SizeOf(definition).Memory))
}

// AwaitStart waits for the result of a start that an earlier cmand has requested. It starts nothing.
func (h *Host) AwaitStart(ctx context.Context, svc conf.Service, definition string) error {
	ctx, cancel := withLimit(ctx, h.startLimit(svc, definition))
	defer cancel()
	m, err := retryQuery(ctx, h.limits.again, func() (cluster.VM, error) {
		m, _, err := h.findVM(ctx, svc.Name)
		if err == nil && m.InTransition() {
			err = errStillStarting
		}
		return m, err
	})
	switch {
	case err == nil && !m.Running:
		err = errors.New("cmand was restarted during the start, and libvirtd has not started the VM")
	case err == nil && svc.VM.StatusProgram != "":
		err = h.awaitProgram(ctx, svc)
	}
	if err != nil {
		return &StartError{VM: svc.Name, Begun: true, Err: err} // the stop then releases the disks
	}
	return nil
}

var errStillStarting error = unanswered{errors.New("the VM is still starting")}

// noteOnce logs a message about a VM, but suppresses a repeated text until the VM starts successfully. It is
// for messages that every retry of a failing start would produce.
func (h *Host) noteOnce(name, text string) {
	noted, _ := h.startNotes.LoadOrStore(name, new(sync.Map))
	if _, repeated := noted.(*sync.Map).LoadOrStore(text, true); !repeated {
		h.note(name, text)
	}
}

// StartError is the error of a start.
type StartError struct {
	VM string
	// Begun means that the VM may be running or may still start: it was already running, or libvirt
	// received the start request and has not reported a failure. If Begun is false, nothing was started.
	Begun bool
	Err   error

	hasMedium bool
}

func (e *StartError) Error() string {
	cause := qemuPreamble.ReplaceAllString(e.Err.Error(), "QEMU: ")
	return fmt.Sprintf("cannot start VM %q: %s", e.VM, strings.ReplaceAll(strings.TrimSpace(cause), "\n", "; "))
}

// qemuPreamble matches what precedes QEMU's own message: libvirt's prefix, a timestamp, and a JSON option.
// With the timestamp removed, repeated failures have the same text.
var qemuPreamble = regexp.MustCompile(`(?:internal error: (?:process exited while connecting to monitor|(?i:qemu) unexpectedly closed the monitor(?: \(vm='[^']*'\))?): )?` +
	`\d{4}-\d\d-\d\dT[\d:.]+Z \S+: (?:-\w+ \{.*?\}: )?`)

func (e *StartError) Unwrap() error { return e.Err }

// Is makes the error match cluster.ErrUnstarted if nothing was started. It then also matches cluster.ErrHasMedium and
// cluster.ErrDisplay where they apply.
func (e *StartError) Is(target error) bool {
	display := target == cluster.ErrDisplay && displayFailure.MatchString(e.Err.Error())
	return !e.Begun && (target == cluster.ErrUnstarted || target == cluster.ErrHasMedium && e.hasMedium || display)
}

// orDefault returns the configured timeout, or the given default if none is configured.
func orDefault(configured, otherwise time.Duration) time.Duration {
	if configured > 0 {
		return configured
	}
	return otherwise
}

// prepareStart finds the source of a VM and its XML, and reports whether the VM is already running.
func (h *Host) prepareStart(ctx context.Context, svc conf.Service, record vmrecord.Record) (from source, definition string, runs bool, err error) {
	if err := errors.Join(svc.VM.StartRefusals()...); err != nil {
		return from, "", false, err
	}
	own, err := h.daemonFor(svc)
	if err != nil {
		return from, "", false, err
	}
	if from, err = h.sourceOf(ctx, svc, record.Definition); err != nil {
		return from, "", false, err
	}
	from.record, definition = record, from.xml
	m, err := retryQuery(ctx, h.limits.again, func() (cluster.VM, error) {
		m, err := h.startable(ctx, own, svc, from)
		if stopped := m.Defined && !m.Running; err == nil && stopped && from.xml == "" {
			definition, err = query(ctx, own, svc.Name, withDomain(svc.Name, persistentXML))
		}
		return m, err
	})
	return from, definition, m.Running, err
}

// start starts a VM that is not running. `begun` is as in StartError.
func (h *Host) start(ctx context.Context, svc conf.Service, from source, definition string) (begun bool, err error) {
	own, err := h.daemonFor(svc)
	if err != nil {
		return false, err
	}
	record := from.record
	h.recordStop(svc.Name, "")   // clear the reason for the previous stop
	h.validated.Delete(svc.Name) // a restarted libvirtd can reuse the domain's ID
	domain := startedDomain(definition, record)
	images := imagesIn(domain, record.Disks)
	from.devices = h.bypassPools(ctx, own, images)
	// A pool or network that fails to start is not an error yet, because a libvirt hook may supply what is
	// missing.
	inactive := cmp.Or(h.startPools(ctx, own, images), startNetworks(ctx, own, definition))
	defer func() {
		if !begun {
			h.releaseVolumes(ctx, svc.Name, nil, volumeTimeout)
		}
		if !begun && inactive != nil {
			err = fmt.Errorf("%w; %v", err, inactive)
		}
	}()
	opened, err := h.promoteMirrors(ctx, svc.Name, images)
	defer opened()
	if err != nil {
		return false, err
	}
	if err := h.activateVolumes(ctx, svc, images); err != nil {
		return false, err
	}
	h.RefreshVolumes(ctx, svc.Name, images)
	findVolumes(ctx, own, images)
	missing, err := h.checkNewestData(ctx, own, svc, images, from)
	if err != nil {
		return false, err
	}
	if err := h.CheckChains(ctx, domain, record.Chains); err != nil {
		return false, err
	}
	if err := h.PrepareDisks(ctx, domain, record); err != nil {
		return false, err
	}
	from.direct = h.directIO(ctx, domain)
	if len(from.devices)+len(record.Ejected)+len(record.LeftOut) > 0 || forNewQEMU(ctx, definition, from.direct) != definition {
		from.xml = definition // startXML edits the text
	}
	if begun, err := h.launch(ctx, own, svc, from); err != nil {
		return begun, err
	}
	if runs, err := h.checkSupplied(ctx, own, svc, missing, record.Storage); err != nil {
		return runs, err
	}
	if !record.Empty() {
		h.definePending(ctx, own, svc.Name)
		h.DropBrokenCheckpoints(ctx, svc.Name)
	}
	if svc.VM.StatusProgram == "" {
		return true, nil
	}
	return true, h.awaitProgram(ctx, svc)
}

// launch restores the VM from its saved state, or else boots it. `begun` is as in StartError.
func (h *Host) launch(ctx context.Context, own *conn, svc conf.Service, from source) (begun bool, err error) {
	if h.starting != nil {
		defer h.starting(svc.Name)()
	}
	restored, begun, err := h.restore(ctx, own, svc, from)
	if restored {
		h.setClock(ctx, own, svc.Name)
	}
	if restored || err != nil {
		return begun, err
	}
	create, resumes := h.create, cluster.OrdersOf(ctx).Resumes
	if resumes {
		create = resumeSaved
	}
	pending, err := retryCall(ctx, own, func(made bool) (bool, error) {
		if made {
			return true, nil
		}
		m, err := h.startable(ctx, own, svc, from)
		if err == nil && m.State == "paused" && m.Reason == "starting up" {
			return false, errStillStarting
		}
		return m.Running, err
	}, func(ctx context.Context, l *link) error {
		return h.marked(own, l, svc.Name, func() error { return create(ctx, l, svc.Name, from) })
	})
	if resumes && err == nil {
		h.setClock(ctx, own, svc.Name)
	}
	run := h.run(own, svc.Name)
	return err == nil || pending != nil || run.Starting || run.QEMU != 0, err
}

// startable looks up the VM before a start. It returns an error if the VM cannot be started.
func (h *Host) startable(ctx context.Context, own *conn, svc conf.Service, from source) (cluster.VM, error) {
	m, at, err := h.findVM(ctx, svc.Name)
	switch {
	case err != nil:
		return m, err
	case at != nil && m.Running && at != own:
		return m, fmt.Errorf("the VM is already running under %s", at.uri)
	case at == own && from.uuid != "" && !domxml.SameUUID(m.UUID, from.uuid):
		return m, fmt.Errorf("this node has a different VM with the same name (UUID %s, expected %s); rename or undefine it", m.UUID, from.uuid)
	}
	return m, nil
}

// create starts a domain that is not running.
func (h *Host) create(ctx context.Context, l *link, name string, from source) error {
	if from.transient {
		text, err := h.startXML(ctx, l, name, from)
		if err != nil {
			return err
		}
		return createXML(ctx, l, text)
	}
	d, err := define(l, name, from)
	if err != nil {
		return err
	}
	defer d.Free()
	if from.xml != "" { // libvirt may have added a UUID and MAC addresses
		from.xml, err = persistentXML(d)
		if err != nil {
			return err
		}
	}
	// The domain is defined first, so that an administrator can edit it if startXML rejects its disks.
	text, err := h.startXML(ctx, l, name, from)
	if err != nil {
		return err
	}
	if saved, err := d.HasManagedSaveImage(0); err == nil && saved {
		h.noteOnce(name, "discarding the managed save image, because the disks may have changed since the save")
		if err := d.ManagedSaveRemove(0); err != nil {
			return err
		}
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	if text == "" {
		return d.CreateWithFlags(0)
	}
	if err := createXML(ctx, l, text); err != nil {
		return err
	}
	h.keepErrorPolicy(l, name, from)
	return nil
}

// createXML starts a domain without changing its persistent definition, if it has one.
func createXML(ctx context.Context, l *link, text string) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	d, err := l.DomainCreateXML(text, 0)
	if err == nil {
		d.Free()
	}
	return err
}

// define returns the named persistent domain with autostart disabled. If from.xml is not empty, it first
// defines the domain from that XML.
func define(l *link, name string, from source) (d *libvirt.Domain, err error) {
	if from.xml != "" {
		d, err = l.DomainDefineXML(from.xml)
	} else {
		d, err = l.LookupDomainByName(name)
	}
	if err != nil {
		return nil, err
	}
	if err := d.SetAutostart(false); err != nil {
		d.Free()
		return nil, err
	}
	return d, nil
}

// awaitProgram repeats the status_program until it succeeds, the VM stops, or ctx ends.
func (h *Host) awaitProgram(ctx context.Context, svc conf.Service) error {
	tick := time.NewTicker(programInterval)
	defer tick.Stop()
	for {
		err := askProgram(ctx, svc)
		if err == nil {
			return nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			if errors.Is(ctx.Err(), context.Canceled) {
				return context.Cause(ctx)
			}
			return fmt.Errorf("status_program: Timeout exceeded while waiting for %q: %w", svc.VM.ProgramName(), err)
		}
		m, _, merr := h.findVM(ctx, svc.Name)
		if merr == nil && !m.Running {
			return fmt.Errorf("the VM stopped during startup: %s", h.stoppedHealth(svc.Name, m).Detail)
		}
	}
}
