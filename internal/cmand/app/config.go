package app

import (
	"bytes"
	"fmt"
	"log/slog"

	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/model/conf"
)

// configuration returns the text that this node starts with: cluster.conf, or the last active configuration
// if active is set or the file holds an edit that has not been activated. An older file applies only if ccs has
// installed it.
//
// Callers set active if the cluster kept running without this cmand: corosync still runs on this host, or
// this node left so that the other nodes could form a membership. The file may then contain a partial edit, or
// an edit that no administrator has activated yet. With such a file, this node could lose its membership
// because its configuration differs from that of the others, or be fenced because cmand fails to start.
//
// configuration rejects a config_version above conf.MaxVersion, unless the text is the last active
// configuration.
func configuration(p paths, active bool, log *slog.Logger) ([]byte, error) {
	text, err := conf.ReadFile(p.config)
	kept := daemon.LastConfig(p.stateDir)
	marker := conf.ReadMarker(p.config)
	pending, installed := marker.Pending(text), marker.Installed(text)
	text, kept = conf.Portable(text), conf.Portable(kept)
	file, err1 := conf.Parse(p.config, text)
	last, err2 := conf.Parse(p.config, kept)
	if err1 == nil && err2 == nil && file.IsOlderThan(last) && !installed {
		c, _ := last.Config()
		log.Warn("the configuration file is older than the last active configuration and is ignored; to go back to it, stop the cluster and run ccs_sync -f",
			"file", p.config, "in_force", c.Version)
		return kept, nil
	}
	if active || pending {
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

// usable parses the text of cluster.conf and returns the configuration with its warnings and advice. It
// returns a configError if cmand could not start from the text.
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
