package daemon

import (
	"bytes"
	"context"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/wait"
)

// editTime is how long cluster.conf may differ from the active configuration while somebody edits and activates it.
const editTime = 5 * time.Minute

// watchConfigFile keeps cluster.Audit.OlderConfig current.
func (a *auditor) watchConfigFile(ctx context.Context) {
	var reported cluster.OlderConfig
	var before string
	for pause := time.Duration(0); wait.Sleep(ctx, pause) == nil; {
		var active string
		if !a.query(ctx, func() { active = a.core.Text() }) || active != before { // the files follow an activation a moment later
			before, pause = active, time.Second
			continue
		}
		pause = bootUnitInterval
		// A report is repeated until the members have it, because an older release among them drops it.
		if found := a.configs.compare(active, time.Now()); found != reported || found.Newer != 0 {
			reported = found
			a.amendAudit(ctx, func(own *cluster.Audit) { own.OlderConfig = found })
		}
	}
}

// configWatch compares cluster.conf with the active configuration.
type configWatch struct {
	file, stateDir string
	text           []byte // the last one that was compared, with `active`
	active         string
	changed        time.Time
	difference     cluster.OlderConfig
}

// compare returns the report for a file that is outdated, or that has differed for editTime since it was last written.
func (w *configWatch) compare(active string, now time.Time) cluster.OlderConfig {
	if text, _ := conf.ReadFile(w.file); !bytes.Equal(text, w.text) || active != w.active { // an unreadable file differs
		w.text, w.active, w.changed = text, active, now
		w.difference = w.differs()
	}
	d := w.difference
	ignored := d.Version != 0 && d.Version < d.Newer && !conf.ReadMarker(w.file).Pending(w.text)
	if !ignored && now.Sub(w.changed) < editTime {
		return cluster.OlderConfig{}
	}
	return d
}

// differs disregards comments and layout.
func (w *configWatch) differs() cluster.OlderConfig {
	if string(w.text) == w.active {
		return cluster.OlderConfig{}
	}
	activeDoc, _ := conf.Parse("active", []byte(w.active)) // cmand has parsed it
	active, _ := activeDoc.Config()
	found := cluster.OlderConfig{File: w.file, Newer: active.Version, Copy: configFile(w.stateDir, fileOf(active.Version))}
	doc, err := conf.Parse(w.file, w.text)
	if err != nil {
		return found
	}
	if c, _ := doc.Config(); c.Name == active.Name {
		found.Version = c.Version
	}
	if found.Version == active.Version && len(conf.Diff(activeDoc, doc)) == 0 {
		return cluster.OlderConfig{}
	}
	return found
}
