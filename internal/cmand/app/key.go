package app

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"

	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/host/corosync"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/atomicfile"
)

// keyMode is that of a key: read-only, and for root alone.
const keyMode = 0o400

// keyFile is the file that holds the key of the ring: the one that
// cluster.conf names, else authkey beside cluster.conf, which need not be there.
func keyFile(p paths, c *conf.Config) string {
	if c.KeyFile != "" {
		return c.KeyFile
	}
	return filepath.Join(filepath.Dir(p.config), "authkey")
}

// pendingKey is where a new key waits for the online switch, or until all nodes
// have been stopped.
func pendingKey(file string) string { return file + conf.PendingKeySuffix }

// inUse is what package corosync is to read the key from; empty: it makes one
// of the cluster's name.
func inUse(p paths, c *conf.Config) string {
	file := keyFile(p, c)
	if c.KeyFile == "" && !exists(file) {
		return ""
	}
	return file
}

// startRing enters the ring. A key that waits is the first that is tried: when no
// node answers, all have been stopped. When the other nodes use another key,
// which must be the old one, this node does so too, and the new one waits on.
func startRing(ctx context.Context, p paths, c *conf.Config, o corosync.Options, log *slog.Logger) (*corosync.Corosync, error) {
	file := keyFile(p, c)
	waits := exists(pendingKey(file))
	if waits {
		renewed := o
		renewed.Ring.KeyFile, renewed.NewKey = pendingKey(file), true
		ring, err := corosync.Start(ctx, renewed)
		if !errors.As(err, new(*corosync.KeyError)) {
			return ring, err
		}
		log.Warn("using the old corosync key because the other nodes still do; stop all nodes to activate the new key", "file", pendingKey(file))
	}
	ring, err := corosync.Start(ctx, o)
	var other *corosync.KeyError
	switch {
	case !errors.As(err, &other):
		return ring, err
	case !other.Outvoted:
		return nil, fmt.Errorf("%w, and too few nodes share this node's key; retrying. %s must be identical on all nodes", err, file)
	}
	err = fmt.Errorf("%w: copy %s from there to this node, mode %04o, and start cmand again", err, file, keyMode)
	if waits { // the others may be trying the new one, and come back to the old one
		return nil, err
	}
	return nil, configError{err}
}

// keyedRing is the part of corosync.Corosync that holds the key.
type keyedRing interface {
	Key() ([]byte, error)
	StageKey(key []byte) error
	LoadKey() error
	ReloadKey(ctx context.Context) error
}

// ringKey is the key of the ring as the daemon wants it.
type ringKey struct {
	ring keyedRing
	file atomic.Pointer[string] // of the configuration in force
}

func newRingKey(ring keyedRing, file string) *ringKey {
	k := &ringKey{ring: ring}
	k.file.Store(&file)
	return k
}

// follow takes the file that a new configuration names.
func (k *ringKey) follow(file string) {
	if k != nil {
		k.file.Store(&file)
	}
}

func (k *ringKey) File() string { return *k.file.Load() }

func (k *ringKey) Store(key []byte) error {
	if err := k.Drop(); err != nil { // its mode may be another
		return err
	}
	return atomicfile.WriteFile(pendingKey(k.File()), key, keyMode)
}

func (k *ringKey) Drop() error { return removeIfExists(pendingKey(k.File())) }

func (k *ringKey) Stage(sum string) error {
	key, err := os.ReadFile(pendingKey(k.File()))
	if err != nil {
		return err
	}
	if daemon.KeySum(key) != sum {
		return fmt.Errorf("%s was replaced during the key change", pendingKey(k.File()))
	}
	return k.ring.StageKey(key)
}

func (k *ringKey) Load(sum string) error {
	if used, err := k.ring.Key(); err == nil && daemon.KeySum(used) == sum {
		return nil
	}
	return k.ring.LoadKey()
}

func (k *ringKey) Reload(ctx context.Context) error { return k.ring.ReloadKey(ctx) }

func (k *ringKey) Keep() (bool, error) {
	file := k.File()
	key, err := os.ReadFile(pendingKey(file))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	if used, err := k.ring.Key(); err != nil || !bytes.Equal(used, key) {
		return false, err
	}
	if err := os.Chmod(file, keyMode); err != nil && !errors.Is(err, fs.ErrNotExist) { // WriteFile keeps its mode
		return false, err
	}
	if err := atomicfile.WriteFile(file, key, keyMode); err != nil {
		return false, err
	}
	return true, k.Drop()
}

// source is the file that holds the key of a ring that runs: one that was started
// with a new key has it from where that waited, until it is kept.
func (k *ringKey) source(p paths, c *conf.Config) string {
	if k != nil {
		waits := pendingKey(keyFile(p, c))
		key, err := os.ReadFile(waits)
		if used, uerr := k.ring.Key(); err == nil && uerr == nil && bytes.Equal(used, key) {
			return waits
		}
	}
	return inUse(p, c)
}

func (k *ringKey) Sums() (kept, waits string, err error) {
	kept, err = sum(k.File())
	waits, werr := sum(pendingKey(k.File()))
	return kept, waits, errors.Join(err, werr)
}

// sum is the hash of a file; empty without one.
func sum(file string) (string, error) {
	key, err := os.ReadFile(file)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "", nil
	case err != nil:
		return "", err
	}
	return daemon.KeySum(key), nil
}
