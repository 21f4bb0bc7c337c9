package main

import (
	"context"
	"errors"
	"os"

	"github.com/beevik/etree"

	"fangnetz/internal/model/conf"
)

// getconf prints the configuration. It adds indentation and keeps all existing whitespace.
func (c *command) getconf(ctx context.Context, _ string) error {
	root, err := c.load(ctx)
	if err == nil {
		c.println("%s", indented.write(root))
	}
	return err
}

// getversion prints config_version. Unlike load, it fails if the host has no cluster.conf.
func (c *command) getversion(ctx context.Context, _ string) error {
	text, err := c.text(ctx)
	if errors.Is(err, os.ErrNotExist) {
		return refuse(noFile)
	}
	if err != nil {
		return err
	}
	if found, perr := parse(text); perr == nil && found == nil && !c.q.has("file") {
		return refuse(noFile)
	}
	root, err := c.understand(ctx, text)
	if err == nil {
		c.println("%s", get(root, "config_version"))
	}
	return err
}

const noFile = "Unable to obtain cluster.conf file from remote node"

// setversion sets config_version. The value need not be a number.
func (c *command) setversion(ctx context.Context, version string) error {
	return c.rewrite(ctx, func(root *etree.Element) (string, error) {
		set(root, "config_version", version)
		return "", nil
	})
}

func (c *command) incversion(ctx context.Context, _ string) error {
	return c.rewrite(ctx, func(root *etree.Element) (string, error) {
		err := raise(root)
		return get(root, "config_version"), err
	})
}

// createcluster writes the skeleton configuration. It replaces an existing one only if -i is given.
func (c *command) createcluster(ctx context.Context, name string) error {
	unlock, err := c.lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	before := ""
	if file, ok := c.q.asked["file"]; ok {
		text, err := conf.ReadFile(file)
		if !errors.Is(err, os.ErrNotExist) && !c.q.has("ignore") {
			return refuse("%s already exists, use '-i' to override.", file)
		}
		before = string(text)
	} else {
		text, err := c.text(ctx)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		if err == nil && !c.q.has("ignore") {
			return refuse("cluster.conf already exists, use '-i' to override.")
		}
		before = text
	}
	if root, err := parse(before); err == nil && root != nil {
		// Reformat the old text, so that its backup has the same format as the backups of other edits.
		before = asRead.write(root)
	}
	if err = c.store(ctx, before, empty(name)); err == nil {
		c.hint("Wrote an empty configuration for cluster %s. ccs --setup creates a complete one.", name)
	}
	return err
}

// setconf sends a file to a host without changing its version.
func (c *command) setconf(ctx context.Context, _ string) error {
	if !c.q.has("file") {
		return &refusal{2, "Error: must specify a filename and host when using --setconf\n"}
	}
	if !c.q.has("host") {
		return refuse("Error: you must specify a filename and host when using --setconf")
	}
	root, err := c.load(ctx)
	if err != nil {
		return err
	}
	if err := conf.CheckVersion(get(root, "config_version")); err != nil {
		return err
	}
	text := asRead.write(root)
	c.debug(text)
	if err = c.send(ctx, c.hostName(), text, c.q.has("activate")); err == nil && !c.q.has("activate") {
		c.hint("The configuration is on %s, but is not active yet. Run ccs --sync --activate there.", c.hostName())
	}
	return err
}
