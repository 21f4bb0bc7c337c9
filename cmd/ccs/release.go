package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"fangnetz/internal/admin/backup"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/ssh"
)

// releaseVM removes a VM from the cluster without stopping it. It freezes the VM first, because the
// cluster does not stop a frozen service when it is removed.
func (c *command) releaseVM(ctx context.Context, name string) error {
	name = strings.TrimPrefix(name, "vm:")
	l, err := c.openLive(ctx)
	if err == nil {
		err = c.release(ctx, l, name)
	}
	if err != nil {
		return fmt.Errorf("cannot release vm:%s: %w", name, err)
	}
	return nil
}

func (c *command) release(ctx context.Context, l *live, name string) error {
	service := "vm:" + name
	next, err := backup.WithoutVM(l.text, name)
	if err != nil {
		return err
	}
	if _, err := l.precheck(ctx, next); err != nil {
		return err
	}
	thaw := func(cause error) error { return cause }
	if l.state.Service(service).Flags&cluster.Frozen == 0 {
		if err := l.act(ctx, wire.Action{Verb: cluster.Freeze, Service: service}); err != nil {
			return fmt.Errorf("cannot freeze it: %w", err)
		}
		thaw = func(cause error) error {
			if err := l.act(context.WithoutCancel(ctx), wire.Action{Verb: cluster.Unfreeze, Service: service}); err != nil {
				return fmt.Errorf("%w; the VM is still frozen: %v", cause, err)
			}
			return cause
		}
	}
	owner, err := c.makePersistent(ctx, l, name)
	if err != nil {
		return thaw(err)
	}
	if _, err := l.push(ctx, string(next)); errors.As(err, new(*refused)) {
		return thaw(err)
	} else if err != nil {
		// Leave the VM frozen: the update may still take effect, and it would stop an unfrozen VM.
		return fmt.Errorf("%w; the VM stays frozen", err)
	}
	if owner == "" {
		c.say("Released %s. The cluster was not running it.", service)
	} else {
		c.say("Released %s. It keeps running on %s, without failover.", service, owner)
	}
	return nil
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
	case s.State == cluster.Disabled || s.State == cluster.Stopped:
		return "", nil
	case s.State != cluster.Started:
		return "", fmt.Errorf("its state is %v; wait until it is started, or disable it", s.State)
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
