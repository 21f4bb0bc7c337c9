package main

import (
	"context"
	"errors"
	"fmt"
	"os/signal"
	"strings"
	"syscall"

	"fangnetz/internal/admin/backup"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/ssh"
)

// releaseVM has cmand remove a VM from the cluster without stopping it.
func (c *command) releaseVM(ctx context.Context, name string) error {
	name = strings.TrimPrefix(name, "vm:")
	service := "vm:" + name
	l, err := c.openLive(ctx)
	if err != nil {
		return fmt.Errorf("cannot release %s: %w", service, err)
	}
	released, err := l.client.Release(ctx, service)
	refusal, isRefusal := errors.AsType[*wire.Refusal](err)
	switch {
	case err == nil:
	case !isRefusal:
		return fmt.Errorf("cmand did not answer, so %s may or may not have been released; check with clustat: %s", service, wire.SystemError(err))
	case refusal.Code == wire.Unsupported || refusal.Code == wire.BadRequest:
		if released.Node, err = c.releaseInSteps(ctx, l, name); err != nil {
			return fmt.Errorf("cannot release %s: %w", service, err)
		}
	default:
		return refusal
	}
	if released.Node == "" {
		c.say("Released %s. The cluster was not running it.", service)
	} else {
		c.say("Released %s. It keeps running on %s, without failover.", service, released.Node)
	}
	for _, start := range conf.Starts(l.config, l.state) {
		if start.Service != service {
			c.hint("%s (%s)", start, conf.Consequences(l.config, l.state)(start))
		}
	}
	return nil
}

// releaseInSteps releases a VM while a member runs release 0.4, which lacks the request. It freezes the VM first,
// because the cluster does not stop a frozen service when it is removed. It returns the node that runs the VM.
func (c *command) releaseInSteps(ctx context.Context, l *live, name string) (owner string, err error) {
	service := "vm:" + name
	next, err := backup.WithoutVM(l.text, name)
	if err != nil {
		return "", err
	}
	if _, err := l.precheck(ctx, next); err != nil {
		return "", err
	}
	// A signal cancels only the step between the freeze and the update, because the outcome of a canceled request is
	// unknown. A second signal ends the command at once.
	interruptible, stop := signal.NotifyContext(ctx, syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	context.AfterFunc(interruptible, stop)
	ctx = context.WithoutCancel(ctx)
	thaw := func(cause error) error { return cause }
	if l.state.Service(service).Flags&cluster.Frozen == 0 {
		if err := l.act(ctx, wire.Action{Verb: cluster.Freeze, Service: service}); err != nil {
			return "", fmt.Errorf("cannot freeze it: %w", err)
		}
		thaw = func(cause error) error {
			if err := l.act(ctx, wire.Action{Verb: cluster.Unfreeze, Service: service}); err != nil {
				return fmt.Errorf("%w; the VM is still frozen: %v", cause, err)
			}
			return cause
		}
	}
	owner, err = c.makePersistent(interruptible, l, name)
	if interruptible.Err() != nil {
		err = errInterrupted
	}
	if err != nil {
		return "", thaw(err)
	}
	if _, err := l.push(ctx, string(next)); errors.As(err, new(*refused)) {
		return "", thaw(err)
	} else if err != nil {
		// Leave the VM frozen: the update may still take effect, and it would stop an unfrozen VM.
		return "", fmt.Errorf("%w; the VM stays frozen", err)
	}
	return owner, nil
}

// persistScript makes the running libvirt domain $d persistent if it is transient. The domain's XML can
// contain passwords, so it is passed through a pipe.
const persistScript = `set -e; export LIBVIRT_DEFAULT_URI=qemu:///system; defined=$(virsh list --all --persistent --name)
if ! printf '%s\n' "$defined" | grep -qxF -e "$d"; then
	x=$(virsh dumpxml --inactive --security-info --domain "$d"); printf '%s\n' "$x" | virsh -q define /dev/stdin
fi`

// makePersistent ensures that libvirt on a frozen VM's owner has a persistent definition of the VM, and
// returns the owner's name. The name is empty if the VM is stopped or disabled.
func (c *command) makePersistent(ctx context.Context, l *live, name string) (owner string, err error) {
	st, _, err := l.status(ctx)
	if err != nil {
		return "", err
	}
	s := st.Service("vm:" + name)
	switch {
	case s.Flags&cluster.Frozen == 0:
		return "", errors.New("it was unfrozen meanwhile")
	case !s.State.Freezable():
		return "", fmt.Errorf("its state is %v; wait until it is started, or disable it", s.State)
	case s.State != cluster.Started:
		return "", nil
	}
	owner = st.NodeName(s.Owner, "")
	h, err := c.shellOn(ctx, owner)
	if err != nil {
		return "", err
	}
	if _, err := h.script(ctx, "d="+ssh.Quote(name)+"; "+persistScript, ""); err != nil {
		return "", fmt.Errorf("cannot define it in libvirt on %s: %w", owner, err)
	}
	return owner, nil
}
