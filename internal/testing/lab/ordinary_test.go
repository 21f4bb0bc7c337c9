package lab

import (
	"flag"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

var (
	ordinarySteps = flag.String("steps", "", "the steps of TestOrdinaryWork, such as `merge-oldest@web,restart@web`")
	ordinarySkip  = flag.String("skip-steps", "^$", "leave the steps that match this `regexp` out of the tests of ordinary work")
	ordinaryTime  = flag.Duration("search", 4*time.Minute, "how long TestOrdinarySearch begins new seeds")
)

// site is a pair from ccs --setup with three guests, on which an administrator does ordinary work.
type site struct {
	*witnessPair
	*rand.Rand
	vms       []*siteGuest
	lun       *Volume
	server    *share // of the backups
	names     int    // the last number in the name of a file or a checkpoint
	lastCut   time.Time
	migrating atomic.Pointer[siteGuest]
}

// siteStep does something to a guest, and notes in it what must result. It first establishes what libvirt requires.
type siteStep struct {
	name   string
	guests string // those that it suits
	do     func(*site, *testing.T, *siteGuest)
}

const anyGuest = "web clone db"

// siteWork is what a site does with libvirt's tools and ours, and what its guests and its storage do.
var siteWork = []siteStep{
	{"snapshot", anyGuest, (*site).snapshotWithoutMetadata},
	{"snapshot-metadata", anyGuest, (*site).snapshotWithMetadata},
	{"snapshot-internal", "web", (*site).snapshotInternally},
	{"delete-external", "web", (*site).deleteExternal},
	{"delete-internal", "web", (*site).deleteInternal},
	{"revert", "web", (*site).revert},
	{"commit-active", anyGuest, (*site).commitActive},
	{"commit-aborted", anyGuest, (*site).abortCommit},
	{"merge-oldest", anyGuest, (*site).mergeOldest},
	{"merge-middle", anyGuest, (*site).mergeMiddle},
	{"merge-slowly", anyGuest, (*site).mergeOnBusyServer},
	{"pull", anyGuest, (*site).pull},
	{"resize", anyGuest, (*site).resize},
	{"test-overlay", anyGuest, (*site).tryOnOverlay},
	{"copy-disk", anyGuest, (*site).copyDisk},
	{"move-disk", anyGuest, (*site).moveDisk},
	{"attach-live", anyGuest, (*site).attachLive},
	{"attach-config", anyGuest, (*site).attachDefined},
	{"attach-local", anyGuest, (*site).attachLocal},
	{"detach", anyGuest, (*site).detach},
	{"insert-cd", anyGuest, (*site).insertCD},
	{"eject-cd", anyGuest, (*site).ejectCD},
	{"guest-opens-tray", anyGuest, (*site).guestOpensTray},
	{"guest-unplugs", anyGuest, (*site).guestUnplugs},
	{"guest-sleeps", "clone", (*site).guestSleeps},
	{"edit", anyGuest, (*site).edit},
	{"taken-port", "db", (*site).takePort},
	{"backup", anyGuest, (*site).backUp},
	{"backup-checkpoint", "web", (*site).backUpWithCheckpoint},
	{"backup-snapshot", anyGuest, (*site).backUpBySnapshot},
	{"backup-reader", anyGuest, (*site).readDuringRestart},
	{"restore", anyGuest, (*site).restore},
	{"restore-dd", "db", (*site).restoreWithDD},
	{"share-full", "web clone", (*site).fillShare},
	{"share-slow", anyGuest, (*site).slowShare},
}

// siteEvents come between the steps of siteWork.
var siteEvents = []siteStep{
	{"migrate", anyGuest, (*site).migrate},
	{"restart", anyGuest, (*site).restart},
	{"relocate", anyGuest, (*site).relocate},
	{"restart-cmand", anyGuest, (*site).restartCmand},
	{"restart-libvirtd", anyGuest, (*site).restartLibvirtd},
	{"power-cut", anyGuest, (*site).cutPower},
}

// planSteps returns each step of siteWork once, as STEP@GUEST. Up to two events strike the same guest after each. The
// work tends to stay with a guest, because most faults need two steps.
func planSteps(seed uint64) (plan []string) {
	r, guest := rand.New(rand.NewPCG(seed, 1)), ""
	for _, i := range r.Perm(len(siteWork)) {
		if suited := strings.Fields(siteWork[i].guests); !slices.Contains(suited, guest) || r.IntN(3) == 0 {
			guest = suited[r.IntN(len(suited))]
		}
		plan = append(plan, siteWork[i].name+"@"+guest)
		for range r.IntN(3) {
			plan = append(plan, siteEvents[r.IntN(len(siteEvents))].name+"@"+guest)
		}
	}
	return plan
}

// newSite adds the guests to a running cluster, which starts them. Only a plan with taken-port has a fixed display port.
func newSite(t *testing.T, seed uint64, plan []string) *site {
	l := rack(t, 2, programs(t)...)
	p := &site{Rand: rand.New(rand.NewPCG(seed, 0)), lun: addStallingLUN(t, l, "db", siteDiskSize), server: newShare(t, "backup")}
	p.witnessPair = witnessPairIn(t, l)
	db := siteGuest{name: "db", machine: "pc", on: p.host1}
	if slices.Contains(plan, "taken-port@db") {
		db.port = 5901
	}
	p.vms = []*siteGuest{
		newSiteGuest(t, db, siteDir+"/db-data.qcow2", siteLUN),
		newSiteGuest(t, siteGuest{name: "web", machine: "q35", on: p.host1}, siteDir+"/web-data.qcow2", siteDir+"/web.qcow2"),
		newSiteGuest(t, siteGuest{name: "clone", machine: "pc", on: p.host1, sleeps: true}, siteDir+"/clone-data.raw", siteDir+"/template.raw", siteDir+"/clone.qcow2"),
	}
	for _, h := range p.Hosts {
		p.server.mount(t, h)
		installBackupScript(t, h)
	}
	p.form(t)
	shell(t, p.host1, "ccs --addvm db autostart=0 && ccs --addvm web autostart=0 && ccs --addvm clone autostart=0 --activate")
	p.watchCopies(t)
	for _, g := range p.vms {
		awaitService(t, siteDeadline, "vm:"+g.name, "disabled", p.Hosts...)
		g.sh(t, "clusvcadm --start vm:$VM -m %s", g.on.ClusterName())
	}
	p.lastCut = time.Now()
	p.check(t)
	return p
}

// playOrdinary runs steps on a new site. The seed decides their details.
func playOrdinary(t *testing.T, seed uint64, plan []string) {
	skipped, err := regexp.Compile(*ordinarySkip)
	must(t, err)
	plan = slices.DeleteFunc(plan, skipped.MatchString)
	p, known := newSite(t, seed, plan), slices.Concat(siteWork, siteEvents)
	for n, text := range plan {
		name, guest, _ := strings.Cut(text, "@")
		i := slices.IndexFunc(known, func(s siteStep) bool { return s.name == name && slices.Contains(strings.Fields(s.guests), guest) })
		if i < 0 {
			t.Fatalf("there is no step %q", text)
		}
		g := p.vms[slices.IndexFunc(p.vms, func(g *siteGuest) bool { return g.name == guest })]
		passed := t.Run(text, func(t *testing.T) {
			t.Logf("step %d of %d at %s", n+1, len(plan), time.Now().Format(time.TimeOnly))
			p.write(t, g, slices.DeleteFunc(g.targets(), func(string) bool { return p.IntN(2) == 0 })...)
			known[i].do(p, t, g)
			p.check(t)
		})
		if !passed || t.Failed() {
			t.Log(try(t, g.on, "sh", "-c", "clustat --check; clustat --history | tail -n 20").Stdout)
			t.Fatalf("seed %d has failed after %s\nrepeat it with: %s=1 go test -v -timeout=0 -run 'TestOrdinaryWork$' ./internal/testing/lab -seed %[1]d -skip-steps '%[4]s'\n"+
				"to shorten it, add -steps with a part of that list", seed, strings.Join(plan[:n+1], ","), prereq.LongVariable, skipped)
		}
	}
}

// TestOrdinaryWork requires that nothing of what a site does every day costs a guest, a write or a disk.
func TestOrdinaryWork(t *testing.T) {
	switch {
	case *ordinarySteps != "":
		playOrdinary(t, max(*seed, 1), strings.Split(*ordinarySteps, ","))
	case prereq.InLongTier():
		chosen := faultSeed(t)
		playOrdinary(t, chosen, planSteps(chosen))
	default:
		playOrdinary(t, 1, []string{"merge-oldest@web", "test-overlay@web", "guest-opens-tray@web", "restart@web", "guest-unplugs@clone", "relocate@clone"})
	}
}

// TestOrdinarySearch plays fresh seeds, and continues after one has failed.
func TestOrdinarySearch(t *testing.T) {
	prereq.Long(t)
	for began := time.Now(); time.Since(began) < *ordinaryTime; {
		t.Run("seed", func(t *testing.T) {
			chosen := faultSeed(t)
			playOrdinary(t, chosen, planSteps(chosen))
		})
	}
}
