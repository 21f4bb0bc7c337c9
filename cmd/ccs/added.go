package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/admin/backup"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/alarm"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/getopt"
	"fangnetz/internal/sys/wait"
)

const (
	// checkTime is how long the nodes get to check a service after it has started. They first collect changes for 2 s,
	// and check a VM again when its definition arrives.
	checkTime = 6 * time.Second
	// addedTime limits the whole wait, also for a service that starts slowly.
	addedTime = 20 * time.Second
)

// addition holds the services that an activation adds, and the cmand that has received it.
type addition struct {
	client   *wire.Client
	services []string
}

// additionOn returns what activating a text would add to the cluster of a host. It returns nothing for a script.
func (c *command) additionOn(ctx context.Context, h host, text string) (a addition) {
	m, ok := h.(*shellHost)
	if !ok || !c.terminal || c.scripted {
		return a
	}
	ctx, cancel := context.WithTimeout(ctx, fileTime)
	defer cancel()
	next, err1 := backup.Load([]byte(text))
	st, err2 := m.client.Status(ctx)
	if err1 != nil || err2 != nil { // the activation reports that
		return a
	}
	a.client = m.client
	for _, svc := range next.Services {
		if !slices.ContainsFunc(st.Services, func(s cluster.Service) bool { return s.Name == svc.FullName() }) {
			a.services = append(a.services, svc.FullName())
		}
	}
	return a
}

// reportAdded waits for the nodes to check the added services, and prints their alarms.
func (c *command) reportAdded(ctx context.Context) {
	if len(c.added.services) == 0 {
		return
	}
	names := cluster.Abbreviate(c.added.services)
	c.hint("Waiting some seconds for the nodes to check %s.", names)
	facts, err := c.added.awaitChecks(ctx)
	if err != nil {
		c.hint("Cannot tell whether the cluster protects %s: %s. Run clustat.", names, wire.SystemError(err))
		return
	}
	fmt.Fprint(c.stderr, c.added.alarms(facts, getopt.Width(c.stderr)))
	for _, service := range c.added.services {
		if details, _ := c.added.client.Details(ctx, service); details.NoACPI {
			c.hint("Warning: "+cluster.NoACPIWarning+".\n  "+cluster.NoACPIRemedy, service, cluster.ShellWord(strings.TrimPrefix(service, "vm:")))
		}
	}
	if c.added.starts(facts.Status) {
		c.hint("The start has not ended yet. Run clustat later for the alarms.")
	}
}

func (a addition) has(service string) bool { return slices.Contains(a.services, service) }

func (a addition) starts(st cluster.Status) bool {
	return slices.ContainsFunc(st.Services, func(s cluster.Service) bool { return a.has(s.Name) && s.State == cluster.Starting })
}

// awaitChecks returns the state of the cluster when no added service has been starting for checkTime. An earlier alarm
// could be about a definition that is still on its way.
func (a addition) awaitChecks(ctx context.Context) (f alarm.Facts, err error) {
	ctx, cancel := context.WithTimeout(ctx, addedTime+fileTime)
	defer cancel()
	began := time.Now()
	for started := began; time.Since(started) < checkTime && time.Since(began) < addedTime; {
		if err := wait.Sleep(ctx, 500*time.Millisecond); err != nil {
			return f, err
		}
		if f.Status, err = a.client.Status(ctx); err != nil {
			return f, err
		}
		if a.starts(f.Status) {
			started = time.Now()
		}
	}
	report, err := a.client.Protection(ctx)
	f.Report = &report
	return f, err
}

// alarms returns the alarms of the added services in the format of clustat.
func (a addition) alarms(f alarm.Facts, width int) (text string) {
	for _, found := range alarm.WithConsequences(f) {
		if !a.has(found.Service) && !slices.ContainsFunc(found.Affects, a.has) {
			continue
		}
		text += found.Describe(width)
	}
	return text
}
