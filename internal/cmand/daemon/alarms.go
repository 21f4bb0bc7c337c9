package daemon

import (
	"context"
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
}

func (f alarmFacts) addTo(st *cluster.Status) {
	st.Lasting, st.LinksDown = append([]string{}, f.lasting...), f.linksDown
}

// followAlarms samples the cluster links, and times the conditions that are alarms only if they last.
func (d *Daemon) followAlarms(ctx context.Context) {
	var ages alarm.Ages
	for wait.Sleep(ctx, alarmInterval) == nil {
		var st cluster.Status
		var c *conf.Config
		if !d.query(ctx, func() { st, c = d.status(), d.conf() }) {
			return
		}
		st.LinksDown = d.linksDown(ctx, c, st)
		now := alarmFacts{ages.Update(st, time.Now()), st.LinksDown}
		d.query(ctx, func() {
			if !slices.Equal(now.lasting, d.alarms.lasting) || !slices.Equal(now.linksDown, d.alarms.linksDown) {
				d.alarms = now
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
