package sim

import (
	"flag"
	"fmt"
	"hash/fnv"
	"os"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"

	"fangnetz/internal/model/cluster"
)

var (
	sweepPattern = flag.String("sweep", "", "play all cells of the sweep whose names match, instead of the sample")
	sweepPart    = flag.String("part", "1/1", "play only this part of the cells, such as 2/8")
	sweepCell    = flag.String("cell", "", "only trace this cell of the sweep")
	sweepFile    = flag.String("cells", "testdata/cells", "play the cells in this file, besides the sample or -sweep")
)

// sampleShare is the share of the cells that a regular run plays: one in this many.
const sampleShare = 256

// TestSweep plays each operation with each fault at each step, and each ordered pair of faults, on the files of
// ccs --setup. A cell may harm a guest only as a row of docs/failures.md says, and never against I34.
func TestSweep(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(800))
	if *sweepCell != "" {
		c, err := parseCell(*sweepCell, *from)
		if err != nil {
			t.Fatal(err)
		}
		c.play(func(at int64, node cluster.NodeID, what string) { fmt.Printf("%7d %2d %s\n", at, node, what) }).rate(t)
		return
	}
	names := selectCells(t)
	var mu sync.Mutex
	counts, began := map[string]int{}, cpuTime()
	eachSeed(0, uint64(len(names)), func(i uint64) bool {
		c, err := parseCell(names[i], *from)
		if err != nil {
			t.Error(err)
			return false
		}
		rows := c.play(nil).rate(t)
		mu.Lock()
		defer mu.Unlock()
		for _, row := range rows {
			counts[row]++
		}
		return true
	})
	for _, row := range sorted(counts) {
		t.Logf("%6d  %s", counts[row], row)
	}
	t.Logf("%d cells in %.0f CPU seconds", len(names), (cpuTime() - began).Seconds())
}

// selectCells returns the cells that have failed before, and those of -sweep or of the sample.
func selectCells(t *testing.T) []string {
	pattern, err := regexp.Compile(*sweepPattern)
	if err != nil {
		t.Fatal(err)
	}
	names, err := allCells(*from)
	if err != nil {
		t.Fatal(err)
	}
	names = slices.DeleteFunc(names, func(name string) bool {
		sum := fnv.New32a()
		sum.Write([]byte(name))
		return !pattern.MatchString(name) || *sweepPattern == "" && sum.Sum32()%sampleShare != 0
	})
	text, err := os.ReadFile(*sweepFile)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		line, _, _ = strings.Cut(line, "#")
		names = append(names, strings.Fields(line)...)
	}
	slices.Sort(names)
	names = slices.Compact(names)
	var part, parts int
	if _, err := fmt.Sscanf(*sweepPart, "%d/%d", &part, &parts); err != nil || part < 1 || part > parts {
		t.Fatalf("-part %s is not like 2/8", *sweepPart)
	}
	var selected []string
	for i := part - 1; i < len(names); i += parts { // neighbours take equally long
		selected = append(selected, names[i])
	}
	return selected
}

// rate fails for each harm that no row admits, and returns the rows that admit the others.
func (j *judge) rate(t *testing.T) (rows []string) {
	for _, harm := range j.harms {
		i := slices.IndexFunc(limitRows, func(l limitRow) bool { return slices.Contains(l.kinds, harm.kind) && l.applies(j, harm) })
		switch {
		case !slices.Contains([]harmKind{cameLate, stayedDown, shutDown, switchedOff, stuck}, harm.kind):
			t.Errorf("%s: %s", j.name, harm)
		case len(j.strikes) == 1 && j.healthy(harm.host) && harm.usable && !j.awaitsAbsentHost(harm):
			t.Errorf("%s: I34: %s", j.name, harm)
		case i < 0:
			t.Errorf("%s: no row: %s", j.name, harm)
		default:
			if rows = append(rows, limitRows[i].row); *sweepPattern != "" || *sweepCell != "" {
				t.Logf("%s: %s: see %q", j.name, harm, limitRows[i].row)
			}
		}
	}
	slices.Sort(rows)
	return slices.Compact(rows)
}
