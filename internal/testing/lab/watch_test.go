package lab

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// secondRun returns the index of the first tick that shows the guest active on two hosts, or
// -1. Such a tick belongs to an earlier boot, or repeats a sequence number.
//
// QEMU's emulation can lose a store at the end of a migration. The target then repeats the
// source's last number once, and the source prints nothing more. That is tolerated, because
// two running copies would both keep counting.
func secondRun(seen []Seen) int {
	ended, repeated := map[string]bool{}, false
	for i := 1; i < len(seen); i++ {
		before, k := seen[i-1], seen[i]
		if k.Boot != before.Boot {
			ended[before.Boot] = true
		}
		switch {
		case ended[k.Boot]:
			return i
		case k.Boot != before.Boot || k.Seq > before.Seq:
			continue
		}
		next := seen[i+1 : min(len(seen), i+11)]
		speaks := func(s Seen) bool { return s.Host == before.Host && s.Boot == k.Boot }
		if repeated || k.Seq < before.Seq || k.Host == before.Host || slices.ContainsFunc(next, speaks) {
			return i
		}
		repeated = true
	}
	return -1
}

func TestSecondRun(t *testing.T) {
	for _, c := range []struct {
		fact, output string // each word: host, boot, number
		want         int
	}{
		{"one that counts", "1a1 1a2 1a3", -1},
		{"one that migrates", "1a1 1a2 2a3 2a4 1a5", -1},
		{"one that is started again", "1a1 1a2 2b1 2b2", -1},
		{"a source that goes on", "1a1 1a2 2a3 1a3 2a4 1a4", 3},
		{"a boot that had ended", "1a1 2b1 1a2", 2},
		{"a number that one host repeats", "1a1 1a2 1a2 1a3", 2},
		{"a number that a target repeats", "1a1 1a2 2a2 2a3 2a4", -1},
		{"the same again", "1a1 1a2 2a2 2a3 1a3 1a4", 2},
		{"two that take turns", "1a2 2a2 2a3 1a3 1a4 2a4", 1},
		{"an older state", "1a7 2a5 2a6", 1},
	} {
		var seen []Seen
		for _, w := range strings.Fields(c.output) {
			seen = append(seen, Seen{Host: w[:1], Tick: Tick{Boot: w[1:2], Seq: int(w[2] - '0')}})
		}
		if got := secondRun(seen); got != c.want {
			t.Errorf("%s (%s): %d, want %d", c.fact, c.output, got, c.want)
		}
	}
}

const boot = "689e33ca-4c9b-45c3-a7d4-442019932eef"

func TestParseTicks(t *testing.T) {
	for _, c := range []struct {
		fact, text string
		want       []Tick
		rest       string
	}{
		{"lines end as on a serial line", "boot=" + boot + " seq=1\r\nboot=" + boot + " seq=2\r\n", []Tick{{boot, 1}, {boot, 2}}, ""},
		{"what is not counted is left out", "\x1bc\x1b[?7l\x1b[2JSeaBIOS\r\npower button\r\n", nil, ""},
		{"the rest waits for its end", "boot=" + boot + " seq=1\r\nboot=" + boot + " seq=2", []Tick{{boot, 1}}, "boot=" + boot + " seq=2"},
		{"a line that a kill cut off is no tick", "boot=" + boot + " se\x1bc\x1b[?7l\r\n", nil, ""},
		{"a short boot id is none", "boot=689e seq=1\r\n", nil, ""},
	} {
		t.Run(c.fact, func(t *testing.T) {
			got, rest := parseTicks(c.text)
			if diff := cmp.Diff(c.want, got); diff != "" || rest != c.rest {
				t.Errorf("rest %q, want %q; ticks (-want +got):\n%s", rest, c.rest, diff)
			}
		})
	}
}

func TestTailReadsOn(t *testing.T) {
	path := filepath.Join(t.TempDir(), "console")
	tl := &tail{host: "host1", path: path}
	line := func(text string) {
		t.Helper()
		f, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.WriteString(text); err != nil {
			t.Fatal(err)
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
	}
	want := func(ticks ...Tick) {
		t.Helper()
		got, err := tl.read()
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(ticks, got); diff != "" {
			t.Errorf("ticks (-want +got):\n%s", diff)
		}
	}
	want() // no file yet
	line("boot=" + boot + " se")
	want()
	line("q=7\r\nboot=" + boot + " seq=8\r\n")
	want(Tick{boot, 7}, Tick{boot, 8})
	want()
}

func TestWatchPutsAMachineThatMovedInOrder(t *testing.T) {
	w := new(Watch)
	w.add([]Seen{{Tick: Tick{boot, 12}, Host: "host1"}, {Tick: Tick{boot, 11}, Host: "host2"}}, nil)
	seen, err := w.Seen()
	if err != nil || seen[0].Host != "host2" || seen[1].Host != "host1" {
		t.Errorf("Seen() = %v, %v; want 11 on host2 first", seen, err)
	}
}
