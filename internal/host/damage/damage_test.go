package damage

import (
	"os"
	"slices"
	"testing"

	"fangnetz/internal/model/cluster"
)

func TestReportLastsUntilItIsDismissed(t *testing.T) {
	dir := t.TempDir()
	db, web := cluster.Damage{Service: "vm:../db", Text: "one"}, cluster.Damage{Service: "vm:web", Text: "two"}
	want := func(when string, r *Reports, reports ...cluster.Damage) {
		t.Helper()
		if got := r.List(); !slices.Equal(got, reports) {
			t.Errorf("%s, List = %v; want %v", when, got, reports)
		}
	}
	first, next := &Reports{StateDir: dir}, &Reports{StateDir: dir}
	if err := os.WriteFile(first.dir(), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	first.Add(db)
	first.Add(web)
	want("while nothing can be stored", first, db, web)
	os.Remove(first.dir())
	want("after the repair", first, db, web)
	next.Add(web)
	want("after a restart", next, db, web)
	if dismissed, err := next.Dismiss("vm:web"); err != nil || len(dismissed) != 1 {
		t.Errorf("Dismiss = %v, %v", dismissed, err)
	}
	want("after another process has dismissed one", first, db)
}
