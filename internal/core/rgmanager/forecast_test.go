package rgmanager_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"fangnetz/internal/admin/scenario"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/prereq"
)

// forecastSite is a random cluster: a pair with a witness, or three nodes.
type forecastSite struct {
	*testing.T
	*scenario.World
}

func (s forecastSite) do(format string, args ...any) {
	s.Helper()
	s.Logf(format, args...)
	c, err := scenario.Parse(fmt.Sprintf(format, args...))
	if err == nil {
		_, err = s.Do(c, "")
	}
	if err != nil {
		s.Fatal(err)
	}
}

func newForecastSite(t *testing.T, r *rand.Rand, size int) forecastSite {
	const guests = 5
	pick := func(from ...string) string { return from[r.IntN(len(from))] }
	var witness, nodes, names, vms string
	if size == 2 {
		witness = `<quorumd device="/witness" witness="1"/>`
	}
	for id := 1; id <= size; id++ {
		nodes += fmt.Sprintf(`<clusternode name="node%d" nodeid="%[1]d"><fence><method name="m"><device name="pdu"/></method></fence></clusternode>`, id)
		names += fmt.Sprint(" node", id)
	}
	for i := range guests {
		vms += fmt.Sprintf(`<vm name="v%d" priority="%d"/>`, i, r.IntN(3))
	}
	w, err := scenario.New(fmt.Sprintf(`<cluster name="c" config_version="1">%s<clusternodes>%s</clusternodes>
<fencedevices><fencedevice name="pdu" agent="fence_apc"/></fencedevices><rm placement="%s">%s</rm></cluster>`, witness, nodes, pick("memory", "memory", "count"), vms))
	if err != nil {
		t.Fatal(err)
	}
	s := forecastSite{t, w}
	s.do("automatic")
	for id := 1; id <= size; id++ {
		s.do("memory node%d %dG", id, 20+r.IntN(20))
	}
	for i := range guests {
		s.do("memory v%d %dG", i, 2+r.IntN(14))
	}
	s.do("up%s", names)
	for range r.IntN(5) {
		node, vm := fmt.Sprint(" node", 1+r.IntN(size)), fmt.Sprint(" vm:v", r.IntN(guests))
		s.do("%s", pick("break disk"+node+vm, "break disk"+node+vm, "break disk"+node+vm, "drain"+node, "freeze"+vm, "disable"+vm))
	}
	if r.IntN(8) == 0 {
		s.do("maintenance-on")
	}
	return s
}

// TestForecastComesTrue is I18 for What if, the protection report, and the forecast during the wait for a fencing.
func TestForecastComesTrue(t *testing.T) {
	reached := map[string]bool{}
	for seed := range prereq.ByTier[uint64](120, 5000) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r, size := rand.New(rand.NewPCG(seed, 18)), 2+int(seed%2)
			s, lost := newForecastSite(t, r, size), cluster.NodeID(1+r.IntN(size))
			rest, before := s.Manager().Online().Without(lost), s.Status()
			whatIf := func() []cluster.Fate {
				hash, _ := s.Manager().Hash()
				f, err := s.Manager().WhatIf(rest, "")
				if after, _ := s.Manager().Hash(); err != nil || after != hash || len(f.Fates) != len(before.Services) {
					t.Fatalf("the forecast has failed, or has changed the state: %v", err)
				}
				return f.Fates
			}
			report, _ := s.Manager().Protection("")
			fates := whatIf()
			s.do("manual")
			s.do("down node%d", lost)
			if !s.Manager().MustBeFenced(lost) {
				t.Fatal("the node does not await its fencing")
			}
			fates = append(fates, whatIf()...)
			s.do("settle")

			after := s.Status()
			for _, fate := range fates {
				got := after.Service(fate.Service)
				wentDown := before.Service(got.Name).Owner != 0 && got.Owner == 0
				if got.State != fate.State || got.Owner != fate.Owner || wentDown && fate.Problem == "" {
					t.Errorf("%s is %v on node %d; the forecast was %+v", got.Name, got.State, got.Owner, fate)
				}
				risk := slices.IndexFunc(report.Risks, func(r cluster.Risk) bool {
					return r.Node == after.Member(lost).Name && r.Kind != cluster.RiskOvercommit && slices.Contains(r.Services, got.Name)
				})
				if wentDown != (risk >= 0) {
					t.Errorf("%s is %v; the risks were %v", got.Name, got.State, report.Risks)
				} else if wentDown {
					reached[fmt.Sprint(size, " nodes, ", report.Risks[risk].Kind, ", maintenance ", after.Manager.Maintenance != "")] = true
				}
			}
		})
	}
	if len(reached) < 8 {
		t.Errorf("the seeds reach only %v; want memory, placement, a freeze and maintenance mode for both sizes", reached)
	}
}
