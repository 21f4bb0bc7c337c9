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

// configWatch compares cluster.conf with the active configuration.
type configWatch struct {
	file, stateDir string
	text           []byte // the last one that was parsed
	parsed         *conf.Config
}

// older returns the report for a file that cmand and ccs ignore, because it is outdated.
func (w *configWatch) older(active *conf.Config) cluster.OlderConfig {
	version := w.versionIn(w.file, active.Name)
	if version == 0 || version >= active.Version || conf.ReadMarker(w.file).Pending(w.text) {
		return cluster.OlderConfig{}
	}
	return cluster.OlderConfig{File: w.file, Version: version, Newer: active.Version, Copy: configFile(w.stateDir, fileOf(active.Version))}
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
