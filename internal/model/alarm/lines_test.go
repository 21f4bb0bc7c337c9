package alarm_test

import (
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"fangnetz/internal/model/alarm"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/alarmtest"
)

// The expected texts name the time zone.
func init() { time.Local = time.UTC }

func at(second int) int64 { return time.Date(2027, 1, 1, 15, 45, second, 0, time.Local).Unix() }

// lostNodes returns the states in which n2 awaits its fencing.
func lostNodes() (all []alarm.Facts) {
	add := func(f cluster.Fencing, w *cluster.FencingWait) []cluster.Service {
		facts := alarmtest.With(alarm.NodeOffline, alarm.ServiceBlocked)
		a := facts.Status.Services[0]
		f.Node, a.LastOwner, a.Owner, a.State = 2, 2, 0, cluster.Recoverable
		if w != nil {
			f.Wait, f.Waiting, a.RestartsAt = w, "waiting", w.FencedAt
		}
		b := a
		b.Name = "vm:b"
		facts.Status.Services, facts.Status.Fencing = []cluster.Service{a, b}, []cluster.Fencing{f}
		all = append(all, facts)
		return facts.Status.Services
	}
	alive := &cluster.FencingWait{Alive: true, KeptUntil: at(24), FencedAt: at(58)}
	silent := &cluster.FencingWait{Why: "neither the node nor its fence device answers", KeptUntil: at(24), FencedAt: at(58)}
	add(cluster.Fencing{}, alive)
	add(cluster.Fencing{NoDevice: true}, alive)
	s := add(cluster.Fencing{}, alive)
	s[1].Stranded, s[1].StrandedBy = true, "it needs 8 GiB and n1 has 2 GiB free"
	add(cluster.Fencing{}, &cluster.FencingWait{Alive: true, Ended: true, FencedAt: at(58)})
	add(cluster.Fencing{}, &cluster.FencingWait{Alive: true, FencedAt: at(58)})
	for _, wait := range []*cluster.FencingWait{alive, silent} {
		s = add(cluster.Fencing{}, wait)
		s[1].Flags, s[1].Incident = cluster.Frozen, nil
	}
	add(cluster.Fencing{}, &cluster.FencingWait{Why: "the cluster waits in case the node returns", FencedAt: at(58), AtLatest: true})
	add(cluster.Fencing{}, &cluster.FencingWait{Why: "the node may be booting (post_join_delay)", Until: at(58)})
	add(cluster.Fencing{By: 1}, nil)
	add(cluster.Fencing{LastError: "n2 runs guests outside the cluster"}, nil)
	add(cluster.Fencing{Attempts: 1, Tried: []cluster.Attempt{{Device: "bmc2", Error: "Connection timed out"}}}, silent)
	return all
}

// TestAllAlarmsOnATerminal keeps every alarm in one file, in which a change of the wording can be read.
// The flag -rewrite updates that file.
func TestAllAlarmsOnATerminal(t *testing.T) {
	isolated := alarmtest.With(alarm.NoQuorum)
	st := &isolated.Status
	st.KeptUntil, st.WaitingCause = at(24), "this node cannot reach n2; the other side is running, so repair the cluster network"
	st.Waiting = st.WaitingCause + "; local services keep running until 15:45:24 UTC (outage_timeout)"
	all := append(lostNodes(), isolated)
	for _, kind := range alarm.Kinds {
		all = append(all, alarmtest.With(kind.Code))
	}
	var screen string
	for _, f := range all {
		a := alarm.List(f)[0]
		screen += a.Describe(80)
		times := regexp.MustCompile(`\d\d:\d\d:\d\d`).FindAllString(a.Describe(80), -1)
		if len(slices.Compact(slices.Sorted(slices.Values(times)))) < len(times) {
			t.Errorf("an alarm repeats a time:\n%s", a.Describe(80))
		}
	}
	datadriven.RunTest(t, "testdata/alarms.txt", func(*testing.T, *datadriven.TestData) string { return screen })
}

func TestSentencesKeepQuotedText(t *testing.T) {
	got := alarm.Format("", alarm.Sentences(`n1 is slow (a; b); the node's disk is full; run 'x; y'; n2 waits.`), 80)
	if want := "n1 is slow (a; b).\n  The node's disk is full.\n  Run 'x; y'.\n  n2 waits.\n"; got != want {
		t.Errorf("the text is\n%s\nwant\n%s", got, want)
	}
}

func TestLayoutKeepsEveryWordAndTheWidth(t *testing.T) {
	pieces := []string{"the ", "vm:a ", "größe ", "; ", ". ", ": ", "( ", ") ", "' ", `"x `, `y"; `, "\n", "z; ", "it: "}
	letters := strings.NewReplacer("Cause", "", " ", "", "\n", "", ".", "", ";", "", ":", "")
	for seed := range uint64(500) {
		r, text := rand.New(rand.NewPCG(seed, 0)), ""
		for range r.IntN(60) {
			text += pieces[r.IntN(len(pieces))]
		}
		width := 20 + r.IntN(80)
		got := alarm.Format("", alarm.Sentences(text), width)
		tooWide := slices.ContainsFunc(strings.Split(got, "\n"), func(row string) bool { return len([]rune(row)) > width })
		if tooWide || !strings.EqualFold(letters.Replace(got), letters.Replace(text)) {
			t.Fatalf("seed %d: at width %d, %q becomes\n%s", seed, width, text, got)
		}
	}
}
