package storage

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
)

func TestMultipathStatus(t *testing.T) {
	root, r := t.TempDir(), rand.New(rand.NewPCG(1, 2))
	if dir := root + "/sys/block/dm-0/dm"; errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(dir+"/uuid", []byte("mpath-31"), 0o644)) != nil {
		t.Fatal("cannot create", dir)
	}
	for range 200 {
		want, line := Multipath{Name: "mpatha", Paths: 1 + r.IntN(8)}, "mpatha: 0 65536 multipath 2 0 0 0 1 1"
		for path := range want.Paths {
			works := r.IntN(2)
			want.Working += works
			line += fmt.Sprintf(" %c 0 1 2 8:%d %c %d 0 1", "AED"[r.IntN(3)], 16*path, "FA"[works], r.IntN(9))
		}
		got, err := Multipaths(t.Context(), root, func(context.Context, ...string) (string, error) { return line + "\nNo devices found\n", nil })
		if err != nil || !slices.Equal(got, []Multipath{want}) {
			t.Fatalf("%s: %v, %v; want %v", line, got, err, want)
		}
	}
}

func TestRemovedPathStaysLost(t *testing.T) {
	most := PathCounts{}
	for i, step := range []struct{ paths, working, degraded int }{{1, 1, 0}, {2, 2, 0}, {2, 1, 1}, {1, 1, 1}, {1, 0, 0}, {2, 2, 0}} {
		if got := most.Degraded([]Multipath{{"mpatha", step.paths, step.working}}); len(got) != step.degraded {
			t.Errorf("step %d, %+v: %v", i, step, got)
		}
	}
}
