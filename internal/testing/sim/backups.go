package sim

import (
	"math/rand/v2"
	"slices"
	"strings"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

const backupReport cluster.Verb = "backup"

// NewBackups is NewDefaults with daily backups. Each report raises the serial of the intent, so the reports come just
// before and after the other commands.
func NewBackups(seed uint64) *Schedule {
	r, p := rand.New(rand.NewPCG(seed, 147<<32)), NewDefaults(seed)
	set, err := givenSettings(strings.Replace(p.settings.text(), "<rm", `<rm backup="/backup"`, 1))
	if err != nil {
		panic(err)
	}
	p.settings = set
	for _, c := range slices.Clone(p.Commands) {
		if c.At > 5000 && r.IntN(2) == 0 {
			p.add(c.At+pick(r, between(r, -20, 0), between(r, -3000, 3000)), "report-backups "+nodeName(pick(r, set.nodes...)))
		}
	}
	return p
}

// reportBackups has a node report that it has saved vm:a, and now saves two VMs.
func (s *Sim) reportBackups(h *host) {
	r := cluster.BackupReport{Ended: []cluster.BackupResult{{Service: "vm:a", Began: s.time().Unix()}}, Next: []string{"vm:a", "vm:b"}}
	s.ask(h, &request{verb: backupReport}, func(id string) rgmanager.Event {
		return rgmanager.BackupReported{ID: id, From: h.ID, BackupReport: r}
	})
}

// checkBackup checks Success of a report: the node knows the result (I9).
func (s *Sim) checkBackup(p *process) {
	if b, listed := p.core.Manager().Backups["vm:a"]; listed && b.Began == 0 {
		s.fail("I9", "node %d has accepted a backup of vm:a, and does not show it", p.h.ID)
	}
}
