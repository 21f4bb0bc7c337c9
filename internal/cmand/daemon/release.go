package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"fangnetz/internal/admin/backup"
	"fangnetz/internal/api/server"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/wait"
)

// Persister keeps a VM defined in libvirt after the cluster has released it (package hypervisor).
type Persister interface {
	// MakePersistent defines a transient domain, and reports whether the domain is running.
	MakePersistent(ctx context.Context, svc conf.Service) (running bool, err error)
}

const (
	defineTime   = 25 * time.Second // timeout for defining the domain on its owner
	unfreezeWait = 45 * time.Second // how long the response to a failed release waits for the unfreeze
	unfreezeTime = time.Hour        // how long that unfreeze is repeated, for example without quorum
)

// releaser removes VMs from cluster.conf without stopping them. It freezes the VM first, because the cluster does not
// stop a frozen service when it is removed.
type releaser struct {
	*link
	persister Persister // if nil, a running VM cannot be released
	daemon    releaseBackend
	turn      chan struct{} // holds a value during a release, because each one needs the next config_version
}

// releaseBackend holds the requests of which a release consists.
type releaseBackend interface {
	Status(ctx context.Context) (cluster.Status, error)
	Config(ctx context.Context, version int) (wire.ConfigText, error)
	Check(ctx context.Context, text []byte) (wire.CheckAnswer, error)
	Act(ctx context.Context, a wire.Action) (wire.Answer, error)
	updateIf(ctx context.Context, file string, text []byte, obstacle func() string) (wire.UpdateAnswer, error)
}

// Release removes a VM from the cluster and leaves it running. Once it has begun, it ignores the end of ctx.
func (r *releaser) Release(ctx context.Context, service string) (wire.Released, error) {
	select {
	case r.turn <- struct{}{}:
		defer func() { <-r.turn }()
	case <-ctx.Done():
		return wire.Released{}, context.Cause(ctx)
	}
	ctx = context.WithoutCancel(ctx)
	node, err := r.release(ctx, service)
	if err != nil {
		r.log.Warn("cannot release the VM", "service", service, "by", server.Caller(ctx), "err", err)
		code := wire.Invalid
		if refusal, ok := errors.AsType[*wire.Refusal](err); ok {
			code = refusal.Code
		}
		return wire.Released{}, &wire.Refusal{Code: code, Message: fmt.Sprintf("cannot release %s: %v", service, err)}
	}
	r.log.Info("released the VM", "service", service, "node", node, "by", server.Caller(ctx))
	return wire.Released{Node: node}, nil
}

func (r *releaser) release(ctx context.Context, service string) (node string, err error) {
	st, err := r.daemon.Status(ctx)
	switch {
	case err != nil:
		return "", err
	case !st.Quorate:
		return "", &wire.Refusal{Code: wire.NoQuorum, Message: "this partition has no quorum"}
	case st.Manager.MixedReleases:
		return "", &wire.Refusal{Code: wire.Unsupported, Message: "a member runs an older release; use ccs --releasevm"}
	}
	next, err := r.configWithout(ctx, service)
	if err == nil {
		err = releasable(st.Service(service))
	}
	if err != nil {
		return "", err
	}
	undo := func(cause error) error { return cause }
	if st.Service(service).Flags&cluster.Frozen == 0 {
		if err := r.perform(ctx, cluster.Freeze, service); err != nil {
			return "", fmt.Errorf("cannot freeze it: %w", err)
		}
		undo = func(cause error) error { return r.undoFreeze(ctx, service, cause) }
	}
	frozen, node, err := r.persistOnOwner(ctx, service)
	if err != nil {
		return "", undo(err)
	}
	answer, err := r.daemon.updateIf(ctx, "cluster.conf", next, func() string { return r.changeSince(ctx, frozen) })
	if err != nil {
		// cmand is stopping. The update may still take effect, and it would stop an unfrozen VM.
		return "", fmt.Errorf("%w; the VM stays frozen", err)
	}
	if refusal := updateRefusal(answer); refusal != "" {
		return "", undo(errors.New(refusal))
	}
	return node, nil
}

// configWithout returns the next cluster.conf, which lacks the VM and has passed this node's checks.
func (r *releaser) configWithout(ctx context.Context, service string) ([]byte, error) {
	name, isVM := strings.CutPrefix(service, "vm:")
	if !isVM {
		return nil, errors.New("only a VM, such as vm:web, can be released")
	}
	active, err := r.daemon.Config(ctx, 0)
	if err != nil {
		return nil, err
	}
	next, err := backup.WithoutVM(active.Text, name)
	if err != nil {
		return nil, err
	}
	checked, err := r.daemon.Check(ctx, next)
	var problems []string
	for _, f := range append(checked.Findings, checked.Effects...) {
		if f.Severity == conf.Error.String() {
			problems = append(problems, f.Message)
		}
	}
	if len(problems) > 0 {
		return nil, fmt.Errorf("the resulting cluster.conf would be refused: %s", strings.Join(problems, "; "))
	}
	return next, err
}

func releasable(s cluster.Service) error {
	switch s.State {
	case cluster.Started, cluster.Stopped, cluster.Disabled:
		return nil
	}
	return fmt.Errorf("its state is %v; wait until it is started, or disable it", s.State)
}

func (r *releaser) perform(ctx context.Context, verb cluster.Verb, service string) error {
	answer, err := r.daemon.Act(ctx, wire.Action{Verb: verb, Service: service})
	if err == nil && answer.Result != cluster.Success {
		return errors.New(cmp.Or(answer.Problem, answer.Result.String()))
	}
	return err
}

// persistOnOwner has the owner of a frozen VM define it in libvirt. It returns the service as it found it, and the
// name of the owner if the VM runs there.
func (r *releaser) persistOnOwner(ctx context.Context, service string) (s cluster.Service, node string, err error) {
	st, err := r.daemon.Status(ctx)
	if err != nil {
		return s, "", err
	}
	s = st.Service(service)
	if err := releasable(s); err != nil || s.State != cluster.Started {
		return s, "", err
	}
	node = st.NodeName(s.Owner, "node "+s.Owner.String())
	var a answer
	if s.Owner == r.self {
		a = r.persistHere(ctx, service)
	} else {
		a = r.askMember(ctx, s.Owner, defineTime, func(q *question) aside { return aside{Persist: &vmQuestion{*q, service}} })
	}
	switch {
	case a.Problem != "":
		return s, "", fmt.Errorf("cannot define it in libvirt on %s: %s", node, a.Problem)
	case !a.Running:
		return s, "", nil
	}
	return s, node, nil
}

func (r *releaser) answerPersist(ctx context.Context, q vmQuestion) {
	a := r.persistHere(ctx, q.Service)
	a.ID = q.ID
	r.broadcastAside(ctx, aside{Answer: &a})
}

func (r *releaser) persistHere(ctx context.Context, service string) answer {
	return r.askLibvirt(ctx, defineTime, func(ctx context.Context) (a answer, err error) {
		c, err := r.ActiveConfig(ctx)
		if err != nil {
			return a, err
		}
		svc := c.Service(service)
		switch {
		case svc == nil:
			return a, errors.New("it is no longer in cluster.conf")
		case r.persister == nil:
			return a, errNoHypervisor
		}
		a.Running, err = r.persister.MakePersistent(ctx, *svc)
		return a, err
	})
}

// changeSince returns why the removal of a service is no longer safe, or "" if it is still frozen on the same owner.
func (r *releaser) changeSince(ctx context.Context, before cluster.Service) string {
	st, err := r.daemon.Status(ctx)
	switch now := st.Service(before.Name); {
	case err != nil:
		return err.Error()
	case now.Flags&cluster.Frozen == 0:
		return "it was unfrozen or removed meanwhile"
	case now.Owner != before.Owner:
		return "its owner has changed meanwhile; try again"
	}
	return ""
}

// updateRefusal returns why an update changed nothing, or "" if it is active.
func updateRefusal(a wire.UpdateAnswer) string {
	if len(a.Faults) == 0 && a.Problem == "" {
		return ""
	}
	var lines []string
	for _, n := range a.Nodes {
		lines = append(lines, n.Node+": "+n.Problem)
	}
	lines = append(append(lines, a.Faults...), a.Problem)
	return strings.TrimSpace(strings.Join(lines, "\n"))
}

// undoFreeze unfreezes the VM of a failed release, and returns the cause of the failure. If the unfreeze is refused for
// longer than unfreezeWait, it is repeated in the background and the error says so.
func (r *releaser) undoFreeze(ctx context.Context, service string, cause error) error {
	ended := make(chan error, 1)
	go func() { ended <- r.unfreeze(ctx, service) }()
	select {
	case err := <-ended:
		if err != nil {
			return fmt.Errorf("%w; the VM is still frozen: %v", cause, err)
		}
		return cause
	case <-time.After(unfreezeWait):
		return fmt.Errorf("%w; the VM is still frozen, and cmand keeps trying to unfreeze it", cause)
	}
}

// unfreeze returns when a service is unfrozen or removed, when cmand stops, or after unfreezeTime.
func (r *releaser) unfreeze(ctx context.Context, service string) error {
	ctx, cancel := context.WithTimeout(ctx, unfreezeTime)
	defer cancel()
	for {
		st, err := r.daemon.Status(ctx)
		if err != nil {
			return err
		}
		if st.Quorate { // without quorum, the status may lack the flag
			if st.Service(service).Flags&cluster.Frozen == 0 || r.perform(ctx, cluster.Unfreeze, service) == nil {
				return nil
			}
		}
		if err := wait.Sleep(ctx, time.Second); err != nil {
			r.log.Error("cannot unfreeze the VM after a failed release; run clusvcadm -U", "service", service)
			return err
		}
	}
}

// unfreezeRefusal returns why a service must stay frozen: an update is removing it, and would then stop it.
func (l *link) unfreezeRefusal(ctx context.Context, service string) string {
	pending := ""
	l.query(ctx, func() {
		if m := l.core.Manager(); m != nil && m.Update != nil && m.Conf().Service(service) != nil {
			pending = m.Update.Text
		}
	})
	if pending == "" {
		return ""
	}
	doc, err := conf.Parse("cluster.conf", []byte(pending))
	if err != nil {
		return "" // cannot happen: the text was parsed when the update was proposed
	}
	if next, _ := doc.Config(); next.Service(service) == nil {
		return "an update of cluster.conf is removing the service, and would stop it if it were not frozen"
	}
	return ""
}
