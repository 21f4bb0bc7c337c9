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

// keyMode is the mode of a key file: readable only by root.
const keyMode = 0o400

// keyFile returns the path of the corosync authentication key: the file that cluster.conf names, or authkey
// in the directory of cluster.conf. The default file need not exist.
func keyFile(p paths, c *conf.Config) string {
	if c.KeyFile != "" {
		return c.KeyFile
	}
	return filepath.Join(filepath.Dir(p.config), "authkey")
}

// pendingKey returns the path where a new key is stored until the cluster switches to it, either online or
// after all nodes have been stopped.
func pendingKey(file string) string { return file + conf.PendingKeySuffix }

// inUse returns the key file to pass to package corosync. An empty result makes that package derive the key
// from the cluster name.
func inUse(p paths, c *conf.Config) string {
	file := keyFile(p, c)
	if c.KeyFile == "" && !exists(file) {
		return ""
	}
	return file
}

// startRing starts corosync and joins the cluster. If a new authentication key is pending, it tries that key
// first, which works if all other nodes are stopped or already use it. Otherwise it assumes that they still
// use the old key and falls back to that one; the new key stays pending.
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
	case o.Ring.KeyFile == "":
		return nil, fmt.Errorf("%w, and this host has no key file; run ccs_sync on a member, which copies the key here. Retrying", err)
	case !other.Outvoted:
		return nil, fmt.Errorf("%w, and too few nodes share this node's key; retrying. %s must be identical on all nodes", err, file)
	}
	err = fmt.Errorf("%w: copy %s from there to this node, mode %04o, and start cmand again", err, file, keyMode)
	if waits {
		// Do not return a configError, so that systemd retries the start. The other nodes may be trying the
		// new key, and then fall back to the old one.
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

// ringKey implements the daemon's Keyring for the corosync authentication key.
type ringKey struct {
	ring keyedRing
	file atomic.Pointer[string] // key file of the active configuration
}

func newRingKey(ring keyedRing, file string) *ringKey {
	k := &ringKey{ring: ring}
	k.file.Store(&file)
	return k
}

// follow switches to the key file of a new configuration.
func (k *ringKey) follow(file string) {
	if k != nil {
		k.file.Store(&file)
	}
}

func (k *ringKey) File() string { return *k.file.Load() }

func (k *ringKey) Store(key []byte) error {
	// Remove any earlier pending key first, because its file may have the wrong mode.
	if err := k.Drop(); err != nil {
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
	// Set the mode first, because WriteFile preserves the mode of an existing file.
	if err := os.Chmod(file, keyMode); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	if err := atomicfile.WriteFile(file, key, keyMode); err != nil {
		return false, err
	}
	return true, k.Drop()
}

// source returns the file that holds the key of the running corosync. If corosync uses a new key, that is the
// pending file until Keep has moved the key to the regular key file.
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

func (k *ringKey) Revoke() error {
	kept, waits, err := k.Sums()
	if err != nil {
		return err
	}
	return atomicfile.WriteFile(k.File()+conf.RevokedKeySuffix, []byte(kept+"\n"+waits+"\n"), keyMode)
}

func (k *ringKey) Revoked(sum string) bool {
	list, _ := os.ReadFile(k.File() + conf.RevokedKeySuffix) // usually there is none
	return sum != "" && bytes.Contains(list, []byte(sum))
}

// sum returns the hash of a key file, or "" if the file does not exist.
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
