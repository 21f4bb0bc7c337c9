package daemon

import (
	"bytes"
	"context"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/wait"
)

// watchConfigFile keeps cluster.Audit.OlderConfig current.
func (a *auditor) watchConfigFile(ctx context.Context) {
	var reported cluster.OlderConfig
	var before *conf.Config
	for pause := time.Duration(0); wait.Sleep(ctx, pause) == nil; {
		active, err := a.ActiveConfig(ctx)
		if err != nil || active != before { // the files follow an activation a moment later
			before, pause = active, time.Second
			continue
		}
		pause = bootUnitInterval
		// A report is repeated until the members have it, because an older release among them drops it.
		if found := a.configs.older(active); found != reported || found.Newer != 0 {
			reported = found
			a.amendAudit(ctx, func(own *cluster.Audit) { own.OlderConfig = found })
		}
	}
}

// configWatch compares cluster.conf with the configurations that have been active on this node.
type configWatch struct {
	file, stateDir string
	text           []byte // the last one that was parsed
	parsed         *conf.Config
}

// older returns the report for a file that would win at the next boot, or has won at the last one.
func (w *configWatch) older(active *conf.Config) cluster.OlderConfig {
	report := func(version, newer int, booted bool) cluster.OlderConfig {
		return cluster.OlderConfig{File: w.file, Version: version, Newer: newer, Copy: configFile(w.stateDir, fileOf(newer)), Booted: booted}
	}
	version := w.versionIn(w.file, active.Name)
	if 0 < version && version < active.Version && !conf.IsPendingEdit(w.file, w.text) {
		return report(version, active.Version, false)
	}
	entries, _ := configEntries(w.stateDir) // the next update logs a damaged history
	if n := len(entries); n > 1 && entries[n-1].Version == active.Version {
		previous := entries[n-2].Version
		if previous > active.Version && w.versionIn(configFile(w.stateDir, fileOf(previous)), active.Name) != 0 {
			return report(active.Version, previous, true)
		}
	}
	return cluster.OlderConfig{}
}

// versionIn returns the config_version in a file, or 0 if that does not configure the named cluster.
func (w *configWatch) versionIn(file, name string) int {
	if text, _ := conf.ReadFile(file); !bytes.Equal(text, w.text) { // the doctor reports an unreadable file
		w.text, w.parsed = text, nil
		if doc, err := conf.Parse(file, text); err == nil {
			w.parsed, _ = doc.Config()
		}
	}
	if w.parsed == nil || w.parsed.Name != name {
		return 0
	}
	return w.parsed.Version
}
