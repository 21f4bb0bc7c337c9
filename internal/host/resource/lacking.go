package resource

import (
	"context"
	"errors"
	"slices"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// lackingError is the error of a start that has lacked a device or a link.
type lackingError struct{ error }

func (e lackingError) Unwrap() []error { return []error{e.error, cluster.ErrLacking} }

func lacking(err error) error { return lackingError{err} }

// storageTypes are the resources that only provide a device or a share, so that their failure is the lack of one.
var storageTypes = []string{"lvm", "drbd", "netfs", "LVM", "LVM-activate", "iscsi"}

// readTime is the time after which a device that does not answer counts as missing.
const readTime = 10 * time.Second

// classify makes the error of a group's start match cluster.ErrLacking if a device or a link is missing. A built-in
// agent reports what it has seen itself, because the cause can end at any moment.
func classify(ctx context.Context, group *TreeNode, err error) error {
	failed, ok := errors.AsType[*AgentError](err)
	if !ok || failed.Call.Action != "start" || failed.Code == notInstalled || errors.Is(err, cluster.ErrLacking) {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, readTime)
	defer cancel()
	t := &task{ctx: ctx, call: failed.Call}
	// A script that starts before the address can fail on a dead link first.
	if slices.Contains(storageTypes, t.call.Type) || slices.ContainsFunc(startsOf(ctx, group), (*task).lacksLink) || t.lacksDevice() {
		return lacking(err)
	}
	return err
}

// lacksLink reports whether the interface for the resource's address is down, or has no link.
func (t *task) lacksLink() bool {
	ip, _, ok := conf.Address(t.attr(map[string]string{"ip": "address", "IPaddr2": "ip"}[t.call.Type]))
	if !ok {
		return false
	}
	at, _, why := t.choose(ip.Unmap())
	return at == nil && why != ""
}

// lacksDevice reports whether the resource has a block device that this node cannot read.
func (t *task) lacksDevice() bool {
	if !cluster.InDev(devicePath(t.device())) {
		return false
	}
	_, err := t.run("dd", "if="+t.resolveDevice(), "of=/dev/null", "bs=4096", "count=1", "iflag=direct")
	return err != nil
}
