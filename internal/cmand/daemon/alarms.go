package daemon

import (
	"context"
	"maps"
	"slices"
	"time"

	"fangnetz/internal/model/alarm"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/wait"
)

// alarmInterval is the time between two samples of the transient alarms.
const alarmInterval = 5 * time.Second

// alarmFacts holds the parts of the status that followAlarms provides. The event loop owns it.
type alarmFacts struct {
	lasting   []string
	linksDown []cluster.Link
	fates     map[string]cluster.Fate // by service, after the pending fencings
}

func (f alarmFacts) addTo(st *cluster.Status) {
	st.Lasting, st.LinksDown = append([]string{}, f.lasting...), f.linksDown
	for i := range st.Services {
		if s := &st.Services[i]; s.AwaitedNode != 0 && f.fates[s.Name].State != cluster.Started {
			s.StrandedBy = f.fates[s.Name].Problem
			s.Stranded, s.RestartsAt = s.StrandedBy != "", 0
		}
	}
}

// fatesAfterFencing returns alarmFacts.fates. It returns none if the forecast fails, so no restart is promised.
func (d *Daemon) fatesAfterFencing(ctx context.Context, st cluster.Status) map[string]cluster.Fate {
	if len(st.Fencing) == 0 {
		return nil
	}
	fates := map[string]cluster.Fate{}
	if m, deviceProblem, err := d.forecastInputs(ctx); err == nil && !m.AwaitsProbe() {
		then, _ := m.WhatIf(slices.DeleteFunc(m.Online(), m.MustBeFenced), deviceProblem)
		for _, fate := range then.Fates {
			fates[fate.Service] = fate
		}
	}
	return fates
}

// followAlarms samples the cluster links and the forecast, and times the conditions that are alarms only if they last.
func (d *Daemon) followAlarms(ctx context.Context) {
	var ages alarm.Ages
	for wait.Sleep(ctx, alarmInterval) == nil {
		var st cluster.Status
		var c *conf.Config
		if !d.query(ctx, func() { st, c = d.status(), d.conf() }) {
			return
		}
		st.LinksDown = d.linksDown(ctx, c, st)
		now := alarmFacts{ages.Update(st, time.Now()), st.LinksDown, d.fatesAfterFencing(ctx, st)}
		d.query(ctx, func() {
			if !slices.Equal(now.lasting, d.alarms.lasting) || !slices.Equal(now.linksDown, d.alarms.linksDown) || !maps.Equal(now.fates, d.alarms.fates) {
				d.alarms = now
				d.statusChanged()
			}
			if slices.ContainsFunc(st.Services, cluster.Service.StopsSlowly) { // no event begins that incident
				d.statusChanged()
			}
		})
	}
}

// linksDown keeps the previous result for each node about which corosync knows nothing.
func (d *Daemon) linksDown(ctx context.Context, c *conf.Config, st cluster.Status) (down []cluster.Link) {
	if !c.HasSecondLink() {
		return nil
	}
	t, ok := d.tally(ctx)
	if !ok {
		return st.LinksDown
	}
	for _, m := range st.Members {
		links := t.Links[m.ID]
		reached := m.Online && slices.Contains(links, true)
		for number, up := range links {
			if link := (cluster.Link{Node: m.ID, Number: number}); !up && (reached || slices.Contains(st.LinksDown, link)) {
				down = append(down, link)
			}
		}
	}
	return down
}
