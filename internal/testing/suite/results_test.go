package main

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestResultsAreReadBack(t *testing.T) {
	t.Chdir(t.TempDir())
	want := results{
		"p/q TestA": {seconds: 7, commit: "0123abcd-dirty", since: "2e40ee1b", began: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)},
		"new":       {},
	}
	err := updateResults(func(table results) {
		table["p/q TestA"], table["deleted"] = want["p/q TestA"], result{seconds: 1}
		table.listOnly([]entry{{name: "new"}, {name: "p/q TestA"}})
	})
	if got, readErr := loadResults(); err != nil || readErr != nil || !maps.Equal(got, want) {
		t.Errorf("read %v, %v, %v; want %v", got, err, readErr, want)
	}
}

func TestADamagedTableIsNotOverwritten(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, line := range []string{"<<<<<<< HEAD", "a\tx\t-\t-\t-", "a\t1\t-\t-\tyesterday"} {
		write(t, resultsFile, resultsHeader+line+"\n")
		if err := updateResults(func(results) {}); err == nil || !strings.HasPrefix(err.Error(), resultsFile+":3: ") {
			t.Errorf("%q: error %v; want one with the line", line, err)
		}
	}
}

// These entries follow one story on emulated stock hosts. They meet the limit only with KVM.
var slowWithoutKVM = []string{"vm multipath", "vm storage bookworm", "vm trial", "vm tutorial bookworm", "vm tutorial trixie"}

func TestNoEntryTakesOverFifteenMinutes(t *testing.T) {
	t.Chdir("../../..")
	table, err := loadResults()
	if err != nil || len(table) == 0 {
		t.Fatalf("%d entries, %v", len(table), err)
	}
	for name, r := range table {
		if r.seconds > 15*60 && !slices.Contains(slowWithoutKVM, name) {
			t.Errorf("%s took %d s; split it", name, r.seconds)
		}
	}
}
