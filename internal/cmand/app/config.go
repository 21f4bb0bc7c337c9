package app

import (
	"bytes"
	"fmt"
	"log/slog"

	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/model/conf"
)

// configuration reads what this node starts with: cluster.conf, or what was last in
// force here if inForce is set. That is so while the cluster keeps running without this
// cmand: corosync still runs on this host, or this node left the ring so that the others
// could form one. Then the file may have an edit that no administrator has pushed yet,
// or half of one. This node alone would follow it, and lose the ring, or be fenced
// because its cmand cannot start.
//
// A version that no update could follow is refused, unless it was in force before.
func configuration(p paths, inForce bool, log *slog.Logger) ([]byte, error) {
	text, err := conf.ReadFile(p.config)
	kept := daemon.LastConfig(p.stateDir)
	pending := conf.IsPendingEdit(p.config, text)
	text, kept = conf.Portable(text), conf.Portable(kept)
	if inForce || pending {
		if kept != nil && !bytes.Equal(kept, text) {
			if doc, kerr := conf.Parse(p.config, kept); kerr == nil {
				c, _ := doc.Config()
				log.Warn("the configuration file differs from the last active configuration and is ignored; run ccs_tool update to activate it",
					"file", p.config, "in_force", c.Version)
				return kept, nil
			}
		}
	}
	if err != nil {
		return nil, configError{fmt.Errorf("cannot read the configuration: %v", err)}
	}
	if doc, err := conf.Parse(p.config, text); err == nil && !bytes.Equal(kept, text) {
		version, _ := doc.Root().Attr("config_version")
		if err := conf.CheckVersion(version); err != nil {
			return nil, configError{fmt.Errorf("%s: %v", p.config, err)}
		}
	}
	return text, nil
}

// usable reads the text of cluster.conf, and what is to be said about it. The
// error is a configError: a cmand could not start from it.
func usable(file string, text []byte) (c *conf.Config, faults conf.Faults, err error) {
	doc, err := conf.Parse(file, text)
	if err != nil {
		return nil, nil, configError{err}
	}
	c, faults = doc.Config()
	if errs := faults.Errors(); len(errs) > 0 {
		return nil, nil, configError{errs}
	}
	if err := c.Runnable(); err != nil {
		return nil, nil, configError{fmt.Errorf("%s: %v", file, err)}
	}
	return c, faults, nil
}
