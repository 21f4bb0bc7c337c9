package corosync

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"fangnetz/internal/sys/atomicfile"
)

// pending returns the path of a marker file. The file exists while the running corosync may not have
// loaded the current corosync.conf.
func (o Options) pending() string { return o.conf() + "-pending" }

// write writes corosync.conf, and the authentication key if there is no key file. It never replaces a key,
// because a different key would disconnect this node at the next reload, whichever node triggers it.
// `changed` is true if the running corosync may not have loaded this corosync.conf.
func (o Options) write(conf []byte) (changed bool, err error) {
	if _, err := os.Stat(o.key()); errors.Is(err, os.ErrNotExist) {
		if err := o.writeKey(); err != nil {
			return false, err
		}
	}
	if _, err = os.Lstat(o.pending()); err == nil {
		changed = true
	}
	if was, err := os.ReadFile(o.conf()); err == nil && bytes.Equal(was, conf) {
		return changed, nil
	}
	if !changed {
		// Write the marker file first, so that cmand reloads corosync even if cmand is restarted between
		// writing corosync.conf and the reload.
		if err := os.WriteFile(o.pending(), nil, 0o644); err != nil {
			return false, fmt.Errorf("cannot write %s: %v", o.conf(), err)
		}
	}
	return true, atomicfile.Replace(o.conf(), conf, 0o644)
}

// writeKey writes the configured authentication key to corosync's key file.
func (o Options) writeKey() error {
	key, err := o.Ring.authkey()
	if err != nil {
		return err
	}
	if _, err := writeIfChanged(o.key(), key, 0o600); err != nil {
		return fmt.Errorf("cannot write %s: %v", o.key(), err)
	}
	return nil
}

// prepare resolves the node names and writes corosync's files before corosync starts. It returns an
// *UnresolvedError if this node's own address is unknown. If `alone` is true, corosync.conf lists only this
// node.
func (c *Corosync) prepare(ctx context.Context, alone bool) error {
	set := c.opts.Ring
	if err := set.check(); err != nil {
		return err
	}
	at, failed, trouble := c.locate(ctx, set)
	if own := set.local().Addresses[0]; !at[own].IsValid() {
		return &UnresolvedError{failed[own]}
	}
	c.report(trouble)
	if alone {
		at = set.onlyLocal(at)
	}
	return c.writeFiles(at)
}

// writeFiles writes corosync.conf and the authentication key before corosync starts.
func (c *Corosync) writeFiles(at Addresses) error {
	conf, err := c.conf(c.opts.Ring, at, logTo(c.opts.LogFile))
	if err != nil {
		return err
	}
	for _, dir := range []string{c.opts.RunDir, filepath.Dir(c.opts.LogFile)} {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return fmt.Errorf("cannot create a directory for corosync: %v", err)
		}
	}
	if err := c.opts.writeKey(); err != nil {
		return err
	}
	if _, err := c.opts.write(conf); err != nil {
		return err
	}
	c.recordApplied(c.opts.Ring, at)
	return c.clearPending()
}

// clearPending records that corosync has loaded the current files.
func (c *Corosync) clearPending() error {
	if err := os.Remove(c.opts.pending()); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("cannot record that corosync was reloaded: %v", err)
	}
	return nil
}

func (c *Corosync) conf(s RingConfig, at Addresses, logging string) ([]byte, error) {
	hostname, err := os.Hostname()
	if err != nil {
		return nil, err
	}
	s.MTU, _ = s.linkMTU(at) // Corosync.locate reports an MTU conflict
	conf, err := s.corosyncConf(at, hostname, c.opts.key(), logging)
	return append(conf, c.opts.systemSection()...), err
}
