package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/beevik/etree"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/atomicfile"
)

// edit modifies a configuration. arg is the argument of the command-line option. The string result is a
// message to print after the change has been written. Returning an error rejects the change.
type edit func(q request, root *etree.Element, arg string) (output string, err error)

// changes returns the handler for a command-line action that applies e to the configuration.
func changes(e edit) func(c *command, ctx context.Context, arg string) error {
	return func(c *command, ctx context.Context, arg string) error { return c.change(ctx, e, arg) }
}

// shows returns the handler for a command-line action that loads the configuration and prints part of it.
func shows(list func(c *command, root *etree.Element)) func(c *command, ctx context.Context, arg string) error {
	return func(c *command, ctx context.Context, _ string) error {
		root, err := c.load(ctx)
		if err == nil {
			list(c, root)
		}
		return err
	}
}

// change applies e to the configuration, increments config_version and writes the result.
func (c *command) change(ctx context.Context, e edit, arg string) error {
	return c.rewrite(ctx, func(root *etree.Element) (string, error) {
		output, err := e(c.q, root, arg)
		if err != nil {
			return "", err
		}
		return output, raise(root)
	})
}

// rewrite locks and reads the configuration, calls edit, and writes the result. It then prints the
// message that edit returned.
func (c *command) rewrite(ctx context.Context, edit func(root *etree.Element) (output string, err error)) error {
	unlock, err := c.lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	if err := c.beginEdit(ctx); err != nil {
		return err
	}
	root, err := c.load(ctx)
	if err != nil {
		return err
	}
	before := asRead.write(root)
	text, err := edit(root)
	if err != nil {
		c.namePendingEdit(ctx)
		return err
	}
	err = c.store(ctx, before, root)
	if err == nil && text != "" {
		c.println("%s", text)
	}
	if err == nil {
		c.noteEdit(before, asRead.write(root))
	}
	return err
}

// lock locks the file given with -f, or else the host's cluster.conf. Other editors are blocked until unlock
// is called.
func (c *command) lock(ctx context.Context) (unlock func(), err error) {
	if file, ok := c.q.asked["file"]; ok {
		return atomicfile.Lock(ctx, file)
	}
	h, err := c.reach(ctx, c.hostName())
	if err != nil {
		return nil, err
	}
	return h.lock(ctx)
}

// raise increments config_version. It fails if the version is not a number or would exceed conf.MaxVersion.
func raise(root *etree.Element) error {
	old := get(root, "config_version")
	if err := conf.CheckRaise(old); err != nil {
		return fmt.Errorf("%w (--setversion)", err)
	}
	n, err := strconv.Atoi(strings.TrimSpace(old))
	if err != nil {
		return fmt.Errorf("config_version is %q: expected a number (--setversion)", old)
	}
	set(root, "config_version", strconv.Itoa(n+1))
	return nil
}

// load reads the configuration from the file given with -f, or else from the host
// (docs/dev/rhcs/ccs.md, "Reading, writing, versions").
func (c *command) load(ctx context.Context) (*etree.Element, error) {
	text, err := c.text(ctx)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	if err != nil {
		// The host has no cluster.conf, so start from the skeleton configuration.
		return empty("cluster"), nil
	}
	return c.understand(ctx, text)
}

// loadCluster is load for the actions that address all nodes. They would do nothing for the skeleton configuration.
func (c *command) loadCluster(ctx context.Context) (*etree.Element, error) {
	text, err := c.text(ctx)
	if errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("%s has no %s; name a node with -h, or create a cluster with --setup", c.hostName(), defaultFile)
	}
	if err != nil {
		return nil, err
	}
	root, err := c.understand(ctx, text)
	onlyFile := c.q.has("sync") && c.q.has("file") && !c.q.has("host")
	if err == nil && len(nodeNames(root)) == 0 && !onlyFile { // no error, because scripts build a cluster step by step
		c.warn("the configuration lists no node")
	}
	return root, err
}

// text returns the content of the file given with -f, or else of the host's cluster.conf. It returns
// os.ErrNotExist if the host has no cluster.conf.
func (c *command) text(ctx context.Context) (string, error) {
	if file, ok := c.q.asked["file"]; ok {
		text, err := conf.ReadFile(file)
		if errors.Is(err, conf.ErrIrregular) || errors.Is(err, conf.ErrTooLarge) {
			return "", err
		}
		if err != nil {
			return "", refuse("Unable to open file: %s", file)
		}
		c.was = text
		return string(text), nil
	}
	h, err := c.reach(ctx, c.hostName())
	if err != nil {
		return "", err
	}
	text, err := h.read(ctx)
	return strings.ReplaceAll(string(conf.Portable([]byte(text))), "\t", ""), err
}

// understand parses a configuration and, unless -i is given, validates it against the schema.
func (c *command) understand(ctx context.Context, text string) (*etree.Element, error) {
	root, err := parse(text)
	if err != nil {
		if conf.OverLimit([]byte(text)) {
			return nil, err
		}
		return nil, refuse("Cluster configuration file specified is not in a valid xml format.")
	}
	// An edit would keep only the <cluster> element of another document, such as the definition of a VM.
	if root == nil || root.Parent() != nil {
		return nil, refuse("This file is no cluster.conf, because its root element is not <cluster>. Nothing was changed.")
	}
	if !c.q.has("ignore") && !c.valid(ctx, root) {
		return nil, refuse("Cluster.conf file specified is not a valid cluster.conf file (use -i to ignore this error)")
	}
	return root, nil
}

// store writes a configuration to the file given with -f, or else to the host. With --activate, a host's
// configuration is sent to all nodes. `before` is the previous text, which -b backs up.
func (c *command) store(ctx context.Context, before string, root *etree.Element) error {
	if err := c.check(ctx, root); err != nil {
		return err
	}
	text := asRead.write(root)
	c.debug(text)
	if err := c.backup(before); err != nil {
		return err
	}
	if file, ok := c.q.asked["file"]; ok {
		was := c.was
		c.was = nil
		if was != nil {
			if err := conf.Unchanged(file, was); err != nil {
				return err
			}
		}
		return save(file, fileText(root))
	}
	return c.send(ctx, c.hostName(), text, c.q.has("activate") && !c.q.has("sync"))
}

// check rejects a configuration that must not be written. -i skips only the schema validation: malformed XML
// and a config_version above conf.MaxVersion are always rejected.
func (c *command) check(ctx context.Context, root *etree.Element) error {
	if err := conf.CheckVersion(get(root, "config_version")); err != nil {
		return err
	}
	again, err := parse(asRead.write(root))
	if err != nil || again == nil || !c.q.has("ignore") && !c.valid(ctx, again) {
		return refuse("Validation Failure, unable to modify configuration file (use -i to ignore this error).")
	}
	return nil
}

// debug prints the text that is about to be written or sent, if -d is given.
func (c *command) debug(text string) {
	if c.q.has("debug") {
		c.println("%s", text)
	}
}

// backup saves the text that is about to be replaced, if -b is given.
func (c *command) backup(text string) error {
	if !c.q.has("backup") || text == "" {
		return nil
	}
	dir := filepath.Join(c.home, ".ccs", "backup")
	err := os.MkdirAll(dir, 0o700)
	if err == nil {
		// The backups hold passwords, and those of RHCS have mode 0644.
		err = os.Chmod(dir, 0o700)
	}
	if err != nil {
		return fmt.Errorf("cannot back up the old configuration: %w", err)
	}
	name := "cluster.conf." + strings.Replace(time.Now().Format("20060102-150405.000000"), ".", "-", 1)
	if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o640); err != nil {
		return fmt.Errorf("cannot back up the old configuration: %w", err)
	}
	return nil
}

// save writes a file. An existing file keeps its owner, ACL, links and mode, except that other users lose
// access. The user must have write permission for it.
func save(path, text string) error {
	write := func() error { return atomicfile.WriteFile(path, []byte(text), 0o640&^umask()) }
	if fi, err := os.Stat(path); err == nil {
		there := func() error {
			_ = os.Chmod(path, fi.Mode()&^0o007) // only the owner can
			return os.WriteFile(path, []byte(text), 0)
		}
		st, ok := fi.Sys().(*syscall.Stat_t)
		acl, _ := syscall.Getxattr(path, "system.posix_acl_access", nil)
		switch {
		case conf.Regular(path, fi) != nil:
			write = func() error { return conf.ErrIrregular }
		// Replacing the file would lose its hard links, owner or ACL, so write it in place.
		case ok && (st.Nlink > 1 || int(st.Uid) != os.Geteuid() && os.Geteuid() != 0) || acl > 0:
			write = there
		default:
			replace := write
			write = func() error {
				f, err := os.OpenFile(path, os.O_WRONLY, 0)
				if err != nil {
					return err
				}
				f.Close()
				err = replace()
				for _, closed := range []error{syscall.EBUSY, syscall.EACCES, syscall.EPERM, syscall.EROFS} {
					if errors.Is(err, closed) {
						// The file is a mount point, or its directory is not writable, so write it in place.
						return there()
					}
				}
				return err
			}
		}
	}
	if err := write(); err != nil {
		return refuse("Error: Unable to write file: '%s', %s", path, wire.SystemError(err))
	}
	return nil
}

// umask returns the process's file mode creation mask.
func umask() os.FileMode {
	mask := syscall.Umask(0)
	syscall.Umask(mask)
	return os.FileMode(mask)
}
