package mirror

import (
	"slices"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/host/drbd"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// given builds facts from the roles and disks as /proc/drbd shows them, followed by further words.
func given(t *testing.T, text string) (f facts) {
	words := strings.Fields(text)
	role, peerRole, _ := strings.Cut(words[0], "/")
	f.Disk, f.PeerDisk, _ = strings.Cut(words[1], "/")
	f.Up, f.Primary, f.PeerPrimary, f.Connected, f.peer = true, role == "Primary", peerRole == "Primary", peerRole != "Unknown", Member
	if f.Disk == drbd.UpToDate {
		f.Current = []string{"/dev/drbd0"}
	}
	flags := map[string]*bool{"suspended": &f.Suspended, "standalone": &f.StandAlone, "promoted": &f.Promoted, "unsettled": &f.Unsettled,
		"doubted": &f.doubted, "used": &f.used, "owner": &f.owner, "busy": &f.busy, "rival": &f.rival, "unbound": &f.Unbound, "addressed": &f.Steady}
	for _, word := range words[2:] {
		switch {
		case flags[word] != nil:
			*flags[word] = true
		case word == "guest":
			f.used, f.owner, f.Promoted, f.claim = true, true, true, OwnsGuest
		case word == "lost":
			f.peer = Lost
		case word == "fenced":
			f.peer = Down
		case word == "misconfigured":
			f.Objection = "lacks a line"
		default:
			t.Fatalf("unknown word %q", word)
		}
	}
	return f
}

func checkTable[T comparable](t *testing.T, decide func(facts) T, table map[string]T) {
	t.Helper()
	for text, want := range table {
		if got := decide(given(t, text)); got != want {
			t.Errorf("%s: got %v; want %v", text, got, want)
		}
	}
}

func TestBeforeStart(t *testing.T) {
	checkTable(t, facts.beforeStart, map[string]step{
		"Secondary/Secondary UpToDate/UpToDate":                     promote,
		"Secondary/Secondary UpToDate/Inconsistent":                 promote,
		"Secondary/Secondary UpToDate/UpToDate misconfigured":       refuse,
		"Secondary/Secondary Inconsistent/UpToDate":                 refuse,
		"Secondary/Secondary Diskless/UpToDate":                     refuse,
		"Secondary/Secondary UpToDate/Diskless":                     promote,
		"Secondary/Secondary UpToDate/Diskless doubted":             refuse,
		"Secondary/Secondary UpToDate/Failed doubted":               refuse,
		"Primary/Secondary UpToDate/Diskless doubted promoted used": refuse,
		"Primary/Secondary UpToDate/Diskless doubted":               promote,
		"Secondary/Primary UpToDate/UpToDate":                       demotePeer,
		"Primary/Primary UpToDate/UpToDate":                         demotePeer,
		"Secondary/Primary UpToDate/UpToDate fenced":                promote,
		"Primary/Primary UpToDate/UpToDate fenced":                  await,
		"Secondary/Unknown UpToDate/DUnknown fenced":                promote,
		"Secondary/Unknown UpToDate/DUnknown fenced doubted":        refuse,
		"Secondary/Unknown UpToDate/Outdated fenced":                promote,
		"Secondary/Unknown UpToDate/Outdated":                       outdatePeer,
		"Secondary/Unknown Outdated/DUnknown fenced":                refuse,
		"Secondary/Unknown Consistent/DUnknown fenced":              refuse,
		"Secondary/Unknown Consistent/DUnknown":                     await,
		"Secondary/Unknown Consistent/DUnknown standalone":          refuse,
	})
}

func TestAfterLoss(t *testing.T) {
	checkTable(t, facts.afterLoss, map[string]step{
		"Primary/Unknown UpToDate/DUnknown suspended guest":            outdatePeer,
		"Primary/Unknown UpToDate/DUnknown suspended guest lost":       await,
		"Primary/Unknown UpToDate/DUnknown suspended guest fenced":     peerIsDown,
		"Primary/Unknown UpToDate/DUnknown suspended":                  outdatePeer,
		"Primary/Unknown UpToDate/DUnknown suspended promoted":         demote,
		"Primary/Unknown UpToDate/DUnknown suspended doubted fenced":   await,
		"Primary/Unknown Inconsistent/DUnknown suspended guest fenced": await,
		"Primary/Secondary UpToDate/UpToDate guest":                    nothing,
		"Primary/Unknown UpToDate/Outdated guest":                      nothing,
		"Secondary/Unknown UpToDate/DUnknown suspended":                nothing,
		"Secondary/Unknown UpToDate/DUnknown suspended used fenced":    peerIsDown,
		"Secondary/Unknown UpToDate/DUnknown used":                     outdatePeer,
		"Secondary/Unknown UpToDate/DUnknown used lost":                refuse,
		"Secondary/Unknown UpToDate/DUnknown used fenced doubted":      refuse,
		"Secondary/Unknown Consistent/DUnknown used fenced":            refuse,
		"Secondary/Unknown Consistent/DUnknown used":                   refuse,
	})
}

func TestAfterLossWithAWitness(t *testing.T) {
	checkTable(t, func(f facts) step { f.mayListPeer = true; return f.afterLoss() }, map[string]step{
		"Primary/Unknown UpToDate/DUnknown suspended guest lost":                listPeer,
		"Primary/Unknown UpToDate/DUnknown suspended guest lost unsettled":      listPeer, // the source of a migration
		"Primary/Unknown UpToDate/DUnknown suspended used owner lost":           listPeer, // it is stopping
		"Primary/Unknown UpToDate/DUnknown suspended used owner lost unsettled": await,    // it has handed the guest over
		"Primary/Unknown UpToDate/DUnknown suspended used lost unsettled":       await,    // the target of a migration
		"Primary/Unknown UpToDate/DUnknown suspended lost":                      await,
		"Primary/Unknown UpToDate/DUnknown suspended guest lost doubted":        await,
		"Primary/Unknown Diskless/DUnknown suspended guest lost":                await,
		"Primary/Unknown UpToDate/DUnknown suspended guest fenced":              peerIsDown,
		"Secondary/Unknown UpToDate/DUnknown used owner lost":                   refuse,
	})
}

func TestToYield(t *testing.T) {
	all := func(f facts) [3]step { return [3]step{f.toYield(Outdate), f.toYield(Confirm), f.toYield(Overrule)} }
	checkTable(t, all, map[string][3]step{
		"Secondary/Primary UpToDate/UpToDate":       {disconnect, nothing, nothing},
		"Secondary/Unknown UpToDate/DUnknown":       {outdate, outdate, outdate},
		"Secondary/Unknown Outdated/DUnknown":       {nothing, nothing, nothing},
		"Secondary/Unknown Diskless/DUnknown":       {nothing, nothing, nothing},
		"Secondary/Unknown UpToDate/Outdated":       {refuse, refuse, outdate},
		"Primary/Unknown UpToDate/DUnknown":         {demote, demote, demote},
		"Primary/Unknown UpToDate/DUnknown used":    {refuse, refuse, refuse},
		"Primary/Secondary UpToDate/UpToDate guest": {refuse, refuse, refuse},
	})
}

func TestUpkeep(t *testing.T) {
	checkTable(t, facts.upkeep, map[string]step{
		"Primary/Secondary UpToDate/UpToDate guest":                 nothing,
		"Primary/Secondary UpToDate/UpToDate":                       nothing,
		"Primary/Secondary UpToDate/UpToDate promoted owner":        nothing,
		"Primary/Secondary UpToDate/UpToDate promoted":              demote,
		"Primary/Primary UpToDate/UpToDate promoted unsettled busy": nothing,
		"Primary/Primary UpToDate/UpToDate promoted unsettled":      demote,
		"Primary/Primary UpToDate/UpToDate guest unsettled":         nothing,
		"Primary/Secondary UpToDate/UpToDate guest unsettled":       settle,
		"Secondary/Unknown Outdated/DUnknown standalone":            nothing,
		"Secondary/Unknown Outdated/DUnknown standalone unsettled":  settle,
		"Primary/Unknown UpToDate/Outdated guest":                   nothing,
		"Secondary/Unknown Outdated/DUnknown standalone unbound":    nothing,
		"Secondary/Unknown Outdated/DUnknown unbound addressed":     reconnect,
		"Primary/Primary UpToDate/UpToDate guest unbound addressed": nothing,
		"Primary/Unknown UpToDate/Outdated guest rival":             overrulePeer,
		"Secondary/Unknown UpToDate/Outdated rival":                 nothing,
	})
}

func TestDoubts(t *testing.T) {
	all := func(f facts) [3]bool {
		return [3]bool{f.doubts(missedNothing), f.doubts(missedFencing), f.doubts(missedEntries)}
	}
	checkTable(t, all, map[string][3]bool{
		"Secondary/Unknown UpToDate/DUnknown":                         {false, true, true},
		"Secondary/Unknown UpToDate/DUnknown used":                    {false, true, true},
		"Secondary/Unknown UpToDate/DUnknown doubted":                 {true, true, true},
		"Primary/Unknown UpToDate/DUnknown suspended":                 {false, true, true},
		"Primary/Unknown UpToDate/DUnknown suspended guest":           {false, false, false},
		"Primary/Unknown UpToDate/DUnknown suspended used":            {false, false, false},
		"Primary/Unknown UpToDate/DUnknown suspended guest unsettled": {false, false, false},
		"Primary/Unknown UpToDate/DUnknown suspended used unsettled":  {false, false, true},
		"Primary/Unknown UpToDate/DUnknown suspended used doubted":    {true, true, true},
		"Primary/Unknown UpToDate/Outdated doubted":                   {false, false, false},
		"Secondary/Primary UpToDate/UpToDate doubted":                 {false, false, false},
		"Secondary/Unknown Outdated/DUnknown":                         {true, true, true},
		"Secondary/Unknown Consistent/DUnknown":                       {true, true, true},
		"Secondary/Secondary Diskless/UpToDate":                       {true, true, true},
		"Secondary/Secondary Attaching/Diskless":                      {true, true, true},
		"Secondary/Secondary Inconsistent/UpToDate doubted":           {false, false, false},
		"Secondary/Secondary UpToDate/Inconsistent doubted":           {false, false, false},
		"Secondary/Secondary UpToDate/Diskless":                       {false, true, true},
		"Secondary/Secondary UpToDate/Diskless doubted":               {true, true, true},
		"Secondary/Secondary UpToDate/Failed doubted":                 {true, true, true},
		"Primary/Secondary UpToDate/Diskless doubted promoted":        {true, true, true},
		"Primary/Secondary UpToDate/Diskless doubted guest":           {false, false, false},
		"Secondary/Primary UpToDate/Diskless doubted":                 {true, true, true},
		"Primary/Secondary UpToDate/Diskless doubted":                 {false, false, false},
	})
}

// TestNoTwoWriters tries all combinations of facts. A node that has agreed to its peer's request must not start or
// continue a guest, even after that peer has been fenced.
func TestNoTwoWriters(t *testing.T) {
	disks := []string{drbd.Diskless, drbd.Inconsistent, drbd.Outdated, drbd.Consistent, drbd.UpToDate, drbd.Unknown}
	texts := []string{""}
	for _, choices := range [][]string{{"Primary/", "Secondary/"}, {"Primary ", "Secondary ", "Unknown "}, disks[:5], {"/"}, disks,
		{"", " suspended"}, {"", " promoted"}, {"", " doubted"}, {"", " used", " guest"}} {
		var longer []string
		for _, text := range texts {
			for _, choice := range choices {
				longer = append(longer, text+choice)
			}
		}
		texts = longer
	}
	texts = slices.DeleteFunc(texts, func(text string) bool { return given(t, text).toYield(Outdate) != nothing })
	if len(texts) == 0 {
		t.Fatal("no node agrees")
	}
	for _, text := range texts {
		if f := given(t, text+" fenced"); f.Primary || f.beforeStart() != refuse || f.afterLoss() == peerIsDown {
			t.Errorf("%s: the node can still write", text)
		}
	}
}

func TestMayFence(t *testing.T) {
	source, handedOver, target := claimOf(cluster.HandoverPending, false), claimOf(cluster.HandoverSent, true), claimOf("", false)
	for name, c := range map[string]struct {
		own     Claim
		refusal *Reply
		lowerID bool
		after   time.Duration // 0 means never
	}{
		"silent peer":                   {OwnsGuest, nil, true, LinkTimeout},
		"silent peer with the lower ID": {OwnsGuest, nil, false, 3 * LinkTimeout},
		"source before the handover":    {source, &Reply{Claim: target}, false, LinkTimeout},
		"target before the handover":    {target, &Reply{Claim: source}, true, 0},
		"source after the handover":     {handedOver, &Reply{Claim: target}, true, 0},
		"target after the handover":     {target, &Reply{Claim: handedOver}, false, LinkTimeout},
		"peer with newer data":          {claimOf("", true), &Reply{Claim: NewerData}, true, 0},
		"equal claims":                  {target, &Reply{Claim: target}, false, 3 * LinkTimeout},
	} {
		for waited := time.Duration(0); waited < 5*LinkTimeout; waited += time.Second {
			if want := c.after > 0 && waited >= c.after; mayFence(c.own, c.refusal, c.lowerID, waited) != want {
				t.Errorf("%s: want fencing %t after %v", name, want, waited)
				break
			}
		}
	}
}

func TestManages(t *testing.T) {
	for name, c := range map[string]struct {
		vms                           int
		generated, two, stacked, want bool
		services                      conf.StorageUses
	}{
		"disk of a VM": {vms: 1, want: true},
		"disk of a VM in the file for two Primaries": {vms: 1, two: true, want: true},
		"two VMs":                  {vms: 2, want: true},
		"two VMs on two Primaries": {vms: 2, two: true},
		"hand-written and unused":  {},
		"new mirror":               {generated: true, want: true},
		"below LVM":                {generated: true, stacked: true},
		"below GFS2":               {generated: true, two: true},
		"of a service":             {vms: 1, services: conf.StorageUses{Replicas: []string{"web"}}},
		"below a service":          {generated: true, services: conf.StorageUses{Devices: []string{"/dev/drbd/by-res/web/0"}}},
	} {
		r := drbd.Resource{Name: "web", Generated: c.generated, TwoPrimaries: c.two, Self: drbd.Host{Volumes: []drbd.Volume{{Number: "0"}}}}
		if manages(r, c.vms, c.stacked, c.services) != c.want {
			t.Errorf("%s: want %t", name, c.want)
		}
	}
}

func TestDiskWatch(t *testing.T) {
	for name, c := range map[string]struct {
		pending, suspended bool
		perSecond          int64
		hangs              bool
	}{
		"idle":      {},
		"busy":      {pending: true, perSecond: 4},
		"suspended": {pending: true, suspended: true},
		"hung":      {pending: true, hangs: true},
	} {
		w, hung := diskWatch{}, false
		for second := range int64(60) {
			s := drbd.State{Suspended: c.suspended, Activity: drbd.Activity{Pending: c.pending, Completed: second * c.perSecond}}
			w, hung = w.next(s, time.Unix(second, 0))
			if hung != (c.hangs && second >= 30) {
				t.Fatalf("%s: hung = %t after %d s", name, hung, second)
			}
		}
	}
}

func TestSyncWatch(t *testing.T) {
	const gib = 1 << 20
	for name, c := range map[string]struct {
		perSecond int64 // in KiB
		paused    bool
		minutes   int // after one minute
	}{
		"fast":    {perSecond: 100 << 10, minutes: 17},
		"stalled": {minutes: 100 * gib},
		"paused":  {paused: true},
	} {
		var w syncWatch
		for second := range int64(61) {
			w = w.next(drbd.State{Syncing: true, SyncPaused: c.paused, Missing: 100*gib - second*c.perSecond}, time.Unix(second, 0))
			if second < 30 && w.minutes != 0 {
				t.Fatalf("%s: there is an estimate after %d s", name, second)
			}
		}
		if w.minutes != c.minutes {
			t.Errorf("%s: %d minutes remain; want %d", name, w.minutes, c.minutes)
		}
	}
}
