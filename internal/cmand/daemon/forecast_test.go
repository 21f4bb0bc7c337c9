package daemon_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
)

// twoLargeVMs is a host that holds two of the VMs a to e.
type twoLargeVMs struct{}

func (twoLargeVMs) HostSize() cluster.Size { return cluster.Size{Memory: 1000} }

func (twoLargeVMs) Guests(context.Context) (all []cluster.Guest, _ error) {
	for _, name := range "abcde" {
		all = append(all, cluster.Guest{Name: string(name), Size: cluster.Size{Memory: 400}})
	}
	return all, nil
}

// Each VM of the lost node fits on the others, but not both. The returning node then takes the one that is left.
func TestStatusOfALostNodeUsesTheForecast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, vms := daemontest.New(t, 2), ""
		defer c.Close()
		c.Adjust = func(_ cluster.NodeID, o *daemon.Options) { o.Sizer = twoLargeVMs{} }
		for _, name := range "abcde" {
			c.World.Define(string(name), 1)
			vms += fmt.Sprintf(`<vm name="%c"/>`, name)
		}
		c.Write(strings.Replace(config(3, 1, vms), "<rm>", `<rm placement="memory">`, 1), 1, 2, 3)
		c.Start(1, 2, 3)
		c.Pass(time.Minute)
		where := func(is func(cluster.Service) bool) (names []string) {
			st, _ := c.Node(3).Status(t.Context())
			for _, s := range st.Services {
				if is(s) {
					names = append(names, s.Name)
				}
			}
			return names
		}
		lost := cluster.NodeID(1)
		if len(where(func(s cluster.Service) bool { return s.Owner == 1 })) < 2 {
			lost = 2
		}
		c.World.Break(lost, true)
		c.PowerOff(lost)
		c.Pass(6 * time.Second)
		stranded := where(func(s cluster.Service) bool { return s.Stranded && strings.Contains(s.StrandedBy, "400 MiB") })
		c.World.Break(lost, false)
		c.Pass(time.Minute)
		if down := where(func(s cluster.Service) bool { return s.Owner == 0 && !s.Stranded }); len(down) != 1 || !slices.Equal(down, stranded) {
			t.Errorf("%v are down; the status has announced %v", down, stranded)
		}

		then, err := c.Node(3).WhatIf(t.Context(), []string{"node1", "node2", "node3"})
		if err != nil {
			t.Fatal(err)
		}
		c.Start(lost)
		c.Pass(time.Minute)
		for _, fate := range then.Fates {
			if s := c.Service(3, fate.Service); s.Owner != fate.Owner || s.Owner == 0 {
				t.Errorf("after the return, %s is on node %d; the forecast was %+v", s.Name, s.Owner, fate)
			}
		}
	})
}

func TestForecastQuotesNoSecret(t *testing.T) {
	bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
		for vms, fails := range map[string]bool{
			`<vm name="a" status_program="check --password hunter2"/>`: false,
			`<vm name="a" passwd=hunter2"/>`:                           true,
			`<vm name="a"/></rm><totem secauth="hunter2"/><rm>`:        true,
			`<vm name="a" passwd="x" hunter2/>`:                        true,
		} {
			forecast, err := c.Node(1).Forecast(t.Context(), []byte(config(3, 1, vms)))
			if got := fmt.Sprint(forecast, err); strings.Contains(got, "hunter2") || (err != nil) != fails || !fails && forecast[0].To == "" {
				t.Errorf("Forecast(%s) = %s", vms, got)
			}
		}
	})
}
