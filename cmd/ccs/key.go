package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/ssh"
)

const keySize = 256 // in bytes; the size that corosync-keygen writes

// keyPair is the content of a node's corosync key files. A missing file is an empty string.
type keyPair struct {
	active  string
	pending string // written by ccs_tool genkey, but not yet active
}

func (k keyPair) exists() bool { return k != keyPair{} }

// keyState describes a node for key distribution.
type keyState struct {
	keyPair
	node    string
	file    string
	member  bool // cmand answers
	running bool // cmand may be running, if only to fail for lack of the key
	hasRun  bool // cmand has run before
}

// shareKey gives the cluster's corosync key to the nodes that have none. A new cluster gets
// a random key. No key is ever overwritten, and a member is never changed.
func (c *command) shareKey(ctx context.Context, nodes []string, text string) error {
	doc, err := conf.Parse(defaultFile, []byte(text))
	if err != nil {
		// cmand cannot start from this file, so the nodes need no key yet.
		return nil
	}
	config, _ := doc.Config()
	if !config.Totem.SecAuth || len(config.Nodes) == 0 {
		return nil
	}
	var states []keyState
	for _, name := range nodes {
		s, err := c.hosts[name].host.readKeys(ctx, config.KeyFile)
		if err != nil {
			// This error is not fatal, so that a non-root administrator can distribute the configuration.
			c.warn("the corosync key was not distributed: %s: %v", name, err)
			return nil
		}
		s.node = name
		states = append(states, s)
	}
	complete := !slices.ContainsFunc(config.Nodes, func(n conf.Node) bool { return !slices.Contains(nodes, n.Name) })
	source := keySource(states, complete)
	for _, s := range states {
		switch {
		case s.keyPair == source.keyPair || s.member || s.running && s.exists():
		case s.exists():
			c.warn("the corosync key %s on %s differs from that of %s; remove the wrong one and run ccs_sync", s.file, s.node, source.node)
		default:
			if err := c.hosts[s.node].host.writeKeys(ctx, s.file, source.keyPair); err != nil {
				return fmt.Errorf("%s: %w", s.node, err)
			}
		}
	}
	return nil
}

// keySource returns the state of the node whose key the other nodes should receive. The key is empty if the
// cluster derives its key from the cluster name. keySource generates a new key only if no node has a key,
// cmand has never run on any node, and the list covers all nodes (`complete` is true).
func keySource(states []keyState, complete bool) keyState {
	for _, preferred := range []func(keyState) bool{
		func(s keyState) bool { return s.member },
		func(s keyState) bool { return s.running && s.exists() },
		func(s keyState) bool { return s.hasRun && s.exists() },
		func(s keyState) bool { return s.running || s.hasRun },
		keyState.exists,
	} {
		if i := slices.IndexFunc(states, preferred); i >= 0 {
			return states[i]
		}
	}
	if !complete {
		return keyState{}
	}
	key := make([]byte, keySize)
	rand.Read(key) // crypto/rand.Read never returns an error
	return keyState{keyPair: keyPair{active: string(key)}}
}

// readKeysScript prints three lines: the active key ($f) in base64, the pending key in base64, and "yes" if
// cmand has ever run on the node.
const readKeysScript = `set -e
for k in "$f" "$f` + conf.PendingKeySuffix + `"; do [ ! -e "$k" ] || base64 -w 0 "$k"; echo; done
[ ! -d "$s/config" ] || printf yes`

func (m *shellHost) readKeys(ctx context.Context, file string) (keyState, error) {
	file = cmp.Or(file, filepath.Join(filepath.Dir(m.conf), "authkey"))
	out, err := m.script(ctx, "f="+ssh.Quote(file)+"; s="+ssh.Quote(m.stateDir)+"; "+readKeysScript, "")
	first, out, _ := strings.Cut(out, "\n")
	second, hasRun, _ := strings.Cut(out, "\n")
	active, activeErr := base64.StdEncoding.DecodeString(first)
	pending, pendingErr := base64.StdEncoding.DecodeString(second)
	if err := cmp.Or(err, activeErr, pendingErr); err != nil {
		return keyState{}, fmt.Errorf("cannot read %s: %w", file, err)
	}
	_, _, err = m.status(ctx)
	return keyState{keyPair: keyPair{string(active), string(pending)}, file: file, member: err == nil, running: !errors.Is(err, errDown), hasRun: hasRun == "yes"}, nil
}

// mayRun reports whether cmand may be running on h. A host that does not respond counts as running.
func mayRun(ctx context.Context, h host) bool {
	_, _, err := h.status(ctx)
	return !errors.Is(err, errDown)
}

// writeKeyScript creates $f from $n bytes of standard input. ln fails if $f exists.
const writeKeyScript = `set -e; d=$(dirname "$f"); mkdir -p "$d"; t=$(mktemp "$f.XXXXXX"); trap 'rm -f "$t"' EXIT
cat >"$t"; [ "$(wc -c <"$t")" -eq "$n" ]; chmod 400 "$t"; sync -d "$t"; ln "$t" "$f"; sync -d "$d"`

func (m *shellHost) writeKeys(ctx context.Context, file string, keys keyPair) error {
	ctx, cancel := context.WithTimeout(ctx, fileTime)
	defer cancel()
	for path, key := range map[string]string{file: keys.active, file + conf.PendingKeySuffix: keys.pending} {
		if key == "" {
			continue
		}
		if _, err := m.shell(ctx, fmt.Sprintf("f=%s; n=%d; ", ssh.Quote(path), len(key))+writeKeyScript, key); err != nil {
			return fmt.Errorf("cannot write the corosync key %s: %w", path, err)
		}
	}
	return nil
}
