package main

import (
	"io"
	"slices"
	"strings"
	"testing"

	"fangnetz/internal/model/alarm"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/alarmtest"
)

// screen returns what clustat writes to a terminal.
func screen(t *testing.T, f alarm.Facts, args ...string) string {
	alarmtest.Serve(t, f)
	master, slave := openPty(t, 80)
	c := fixed()
	c.stdout, c.stderr = slave, slave
	go func() {
		c.run(t.Context(), append([]string{"clustat"}, args...))
		slave.Close()
	}()
	text, _ := io.ReadAll(master) // ends with EIO
	return string(text)
}

func TestTerminalShowsEveryAlarm(t *testing.T) {
	alarmtest.Each(t, func(t *testing.T, f alarm.Facts, a alarm.Alarm) {
		if f.NoStatus != "" {
			return // RHCS has its own message
		}
		for _, args := range [][]string{nil, {"--watch"}} {
			if got := screen(t, f, args...); strings.Count(got, a.Describe(80)) != 1 {
				t.Errorf("clustat %s should show %q once, with advice:\n%s", args, a.Text, got)
			}
		}
	})
}

func TestAlarmListIsOnlyForTheTextOnATerminal(t *testing.T) {
	f := alarmtest.With(alarm.FenceDevice)
	for _, option := range []string{"-x", "--json"} {
		if got := screen(t, f, option); strings.Contains(got, "Warning") {
			t.Errorf("clustat %s shows:\n%s", option, got)
		}
	}
	for _, width := range []string{"pipe", "80"} { // stderr is never a terminal
		if got := runOn(t, fixed(), width); got.stderr != "" || strings.Contains(got.stdout, "Warning") {
			t.Errorf("clustat = %+v", got)
		}
	}
	if got, want := screen(t, alarmtest.Healthy()), runOn(t, fixed(), "pipe").stdout; got != want {
		t.Errorf("a healthy cluster shows:\n%s\nwant:\n%s", got, want)
	}
}

func TestAlarmList(t *testing.T) {
	const countdown = "The wait ends by 12:03:34"
	pulledCord := func(st *cluster.Status) {
		st.Members[1].Online, st.Members[1].Manager = false, false
		st.Fencing = []cluster.Fencing{{Node: 2, Waiting: countdown, LastError: "exit status 1", Tried: []cluster.Attempt{{Device: "bmc2", Error: "ERROR: Failed: Unable to obtain correct plug status"}}}}
		st.Services[0] = cluster.Service{Name: "vm:a", State: cluster.Stopped, LastOwner: 2, Incident: &cluster.Incident{Kind: cluster.IncidentBlocked, Cause: "n2 is not fenced"}}
	}
	manyIncidents := func(st *cluster.Status) {
		st.Services = nil
		for _, name := range strings.Split("abcdefghijklm", "") {
			st.Services = append(st.Services, cluster.Service{Name: "vm:" + name, Incident: &cluster.Incident{Kind: cluster.IncidentImpaired, Cause: "paused"}})
		}
	}
	for name, c := range map[string]struct {
		change func(*cluster.Status)
		args   string
		want   []string // in this order, each once
		absent string
	}{
		"pulled cord":           {pulledCord, "", []string{"Critical: n2", countdown, "bmc2: unable to obtain correct plug status", "n1 has a defect"}, "is blocked"},
		"service after that":    {pulledCord, "-s a", []string{countdown, "vm:a is blocked"}, "defect"},
		"member after that":     {pulledCord, "-m n1", []string{countdown, "n1 has a defect"}, "is blocked"},
		"many incidents":        {manyIncidents, "", []string{"Repair the storage", "vm:j is", "3 more alarms", "n1 has a defect"}, "vm:k is"},
		"one of many incidents": {manyIncidents, "-s m", []string{"vm:m is impaired: paused."}, "vm:a is"},
		"failed fencing": {func(st *cluster.Status) {
			st.Fencing = []cluster.Fencing{{Node: 2, Attempts: 1, LastError: "no route"}}
		}, "", []string{"no route", "fence_ack_manual"}, "awaits"},
		"the other node runs": {func(st *cluster.Status) {
			st.Fencing = []cluster.Fencing{{Node: 2, Attempts: 1, LastError: "n2 runs", Running: true}}
		}, "", []string{"n2 runs"}, "fence_ack_manual"},
		"no quorum": {func(st *cluster.Status) {
			st.Quorate, st.Waiting, st.Members[0].Problem = false, countdown, "its disk is full"
		}, "", []string{countdown, "Its disk is full"}, "defect"},
		"no new membership":      {func(st *cluster.Status) { st.Manager.ServiceRefusal, st.Waiting = cluster.TryAgain, countdown }, "", []string{"no cluster messages", countdown}, "no quorum"},
		"start order":            {func(st *cluster.Status) { st.Services[0].WaitsFor = []string{"vm:db"} }, "", []string{"n1 has a defect", "vm:a waits for vm:db"}, "Critical"},
		"planned stop of a node": {func(st *cluster.Status) { st.Manager.Stopping, st.Members[1].Online = true, false }, "", []string{"n2 is offline", cluster.StoppingNotice}, "Check its power"},
	} {
		f := alarmtest.With(alarm.MigrationPath)
		c.change(&f.Status)
		got := screen(t, f, strings.Fields(c.args)...)
		var places []int
		for _, text := range c.want {
			if places = append(places, strings.Index(got, text)); strings.Count(got, text) != 1 {
				t.Errorf("%s: want %q once in:\n%s", name, text, got)
			}
		}
		if !slices.IsSorted(places) || strings.Contains(got, c.absent) {
			t.Errorf("%s: want the order %q, and no %q:\n%s", name, c.want, c.absent, got)
		}
	}
}
