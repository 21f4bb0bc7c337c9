package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"
	"time"

	"fangnetz/internal/admin/backup"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/atomicfile"
	"fangnetz/internal/sys/ssh"
)

// saveCluster writes a backup of the cluster to a file. It reads from a quorate member, because only such a
// node is sure to have the newest state.
func (c *command) saveCluster(ctx context.Context, file string) error {
	l, err := c.openLive(ctx)
	if err == nil {
		err = c.save(ctx, l, file)
	}
	if err != nil {
		return fmt.Errorf("cannot back up the cluster: %w", err)
	}
	if c.warned {
		return fmt.Errorf("%s was written, but some VM records in it may be outdated", file)
	}
	return nil
}

func (c *command) save(ctx context.Context, l *live, file string) (err error) {
	if info, err := os.Lstat(file); err == nil && !info.Mode().IsRegular() {
		return fmt.Errorf("%s is not a regular file", file)
	}
	b := backup.Backup{Created: time.Now().Truncate(time.Second), Config: l.text, Records: map[string][]byte{}}
	for _, s := range l.state.Services {
		if svc := l.config.Service(s.Name); svc == nil || svc.VM == nil {
			continue
		}
		answer, err := l.client.SyncRecord(ctx, s.Name)
		if err != nil {
			return l.unanswered(err)
		}
		record, err := l.readState(ctx, backup.RecordFile(s.Name))
		switch {
		case err != nil:
			return err
		case record == nil && s.Record != nil:
			return fmt.Errorf("%s has no record of %s; name another node with -h", c.hostName(), s.Name)
		case record == nil:
			c.println("%s has no record: it has never been defined in libvirt.", s.Name)
			continue
		case answer.Result != cluster.Success:
			c.warn("cannot bring the record of %s up to date: %v: %s", s.Name, answer.Result, answer.Problem)
		}
		b.Records[s.Name] = record
	}
	if b.Intent, err = l.readState(ctx, backup.IntentFile); err != nil {
		return err
	}
	archive, err := b.Encode()
	if err == nil {
		err = atomicfile.Replace(file, archive, 0o600)
	}
	if err == nil {
		c.println("Saved version %d of cluster %s and %s to %s.", l.config.Version, l.config.Name, cluster.Plural(len(b.Records), "VM record"), file)
	}
	return err
}

// readStateScript prints "=" followed by the contents of the file $f in the state directory $s, if that file
// exists. The script requires root, because other users cannot tell a missing file from an inaccessible one.
const readStateScript = `set -e; [ -w "$s" ] || { echo "permission denied; run the command as root" >&2; exit 1; }
[ ! -e "$s/$f" ] || { printf =; cat "$s/$f"; }`

// readState returns a file of cmand's state directory, or nil if it does not exist.
func (m *shellHost) readState(ctx context.Context, name string) ([]byte, error) {
	out, err := m.script(ctx, "s="+ssh.Quote(m.stateDir)+"; f="+ssh.Quote(name)+"; "+readStateScript, "")
	if err != nil {
		return nil, fmt.Errorf("cannot read %s on %s: %w", filepath.Join(m.stateDir, name), m.name, err)
	}
	if out == "" {
		return nil, nil
	}
	return []byte(out[1:]), nil
}

// writeStateScript creates $s/$f from $n bytes of standard input.
const writeStateScript = `set -e; mkdir -p "$s"; umask 077; d=$(dirname "$s/$f"); mkdir -p "$d"; t=$(mktemp "$d/.restore.XXXXXX"); trap 'rm -f "$t"' EXIT
cat >"$t"; [ "$(wc -c <"$t")" -eq "$n" ]; sync -d "$t"; mv -f "$t" "$s/$f"; sync -d "$d" "$d/.." "$s"`

// setAsideScript moves cluster.conf ($f) and the replicated state in $s into a new directory, and prints the
// directory's name. It moves $f first, so that a node cannot start from a partial restore.
const setAsideScript = `set -e; o=
for f in "$f" "$s/claim.json" "$s/intent.json" "$s/config" "$s/records" "$s/definitions" "$s/pending-metadata"; do
	[ -e "$f" ] || continue
	[ "$o" ] || { mkdir -p "$s"; o=$(mktemp -d "$s/before-restore.XXXXXX"); printf %s "$o"; }
	mv "$f" "$o/"
done`

// restoreCluster installs a backup on all nodes of a stopped cluster. A file given with -f replaces the
// backup's cluster.conf.
func (c *command) restoreCluster(ctx context.Context, file string) error {
	if err := c.restore(ctx, file); err != nil {
		return fmt.Errorf("cannot restore %s: %w", file, err)
	}
	return nil
}

// restoreMemory is the heap size from which a restore collects garbage eagerly. Decoding the largest VM record takes
// about that much.
const restoreMemory = 768 << 20

func (c *command) restore(ctx context.Context, file string) error {
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(restoreMemory))
	b, err := backup.ReadBackup(f)
	if other, given := c.q.asked["file"]; given && err == nil {
		b.Config, err = conf.ReadFile(other)
	}
	if err != nil {
		return err
	}
	config, err := backup.Load(b.Config)
	if err != nil {
		return err
	}
	files := map[string][]byte{}
	if files[backup.IntentFile], err = b.RestoredIntent(config.Name); err != nil {
		return err
	}
	for service, record := range b.Records {
		files[backup.RecordFile(service)] = record
	}
	nodes := nodesOf(string(conf.Portable(b.Config)))
	hosts, err := c.restorableWithKeys(ctx, nodes, string(b.Config))
	if err != nil {
		return err
	}
	w, text, err := c.restoredWitness(ctx, b.Config, config, hosts)
	if err == nil {
		err = w.create(ctx) // a blank witness, because the old one records state that the nodes no longer have
	}
	if err != nil {
		return err
	}
	c.announce(w)
	for _, h := range hosts {
		dir, err := h.script(ctx, "s="+ssh.Quote(h.stateDir)+"; f="+ssh.Quote(h.conf)+"; "+setAsideScript, "")
		if err != nil {
			return fmt.Errorf("%s: %w", h.name, err)
		}
		if dir != "" {
			c.println("The previous state of %s is kept there in %s.", h.name, dir)
		}
	}
	for _, h := range hosts {
		for name, data := range files {
			if data == nil {
				continue
			}
			names := fmt.Sprintf("s=%s; f=%s; n=%d; ", ssh.Quote(h.stateDir), ssh.Quote(name), len(data))
			if _, err := h.script(ctx, names+writeStateScript, string(data)); err != nil {
				return fmt.Errorf("%s: cannot write %s: %w", h.name, name, err)
			}
		}
	}
	if err := c.install(ctx, nodes, string(text), true); err != nil {
		return err
	}
	if w.Path != "" {
		if err := c.armWatchdogs(ctx, c.beginPreflight(ctx, nodes), nodes); err != nil {
			return err
		}
	}
	c.println("Restored version %d of cluster %s and %s on %s, as of %s.\n"+
		"If a VM's disks have changed since then, as by a snapshot, see ccs(8) before you start it.\nStart the cluster with ccs --startall.",
		config.Version, config.Name, cluster.Plural(len(b.Records), "VM record"), cluster.Plural(len(nodes), "node"), b.Created.Local().Format(time.DateTime))
	return nil
}

// restorable connects to the nodes and returns them if a backup may be restored on all of them. cmand must be
// known to be stopped on every node. Without -i, a node must also have no cluster state and no cluster.conf.
// A cluster.conf that equals the backup's (`text`) is allowed, because an interrupted restore may have left
// it.
func (c *command) restorable(ctx context.Context, nodes []string, text string) (hosts []*shellHost, err error) {
	c.dial(ctx, nodes...)
	var problems []error
	for _, name := range nodes {
		h, err := c.shellOn(ctx, name)
		if err == nil {
			err = c.checkBlank(ctx, h, name, text)
		}
		hosts, problems = append(hosts, h), append(problems, err)
	}
	if err := errors.Join(problems...); err != nil {
		return nil, fmt.Errorf("nothing was changed:\n%w", err)
	}
	return hosts, nil
}

func (c *command) checkBlank(ctx context.Context, h *shellHost, name, text string) error {
	if mayRun(ctx, h) {
		return fmt.Errorf("cmand is running on %s; stop the cluster first, or use ccs_tool rollback or cmand record restore", name)
	}
	present, err := h.read(ctx)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s: %w", name, err)
	}
	claim, err := h.readState(ctx, "claim.json")
	used := claim != nil || present != "" && present != text
	if err == nil && used && !c.q.has("ignore") {
		return fmt.Errorf("%s has a configuration or state that may be newer than the backup; rebuild the other nodes from it with ccs --sync --activate, or add -i to replace it", name)
	}
	return err
}
