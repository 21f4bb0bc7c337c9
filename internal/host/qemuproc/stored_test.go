package qemuproc

import (
	"os"
	"testing"

	"fangnetz/internal/testing/stored"
)

// TestMarksOfReleases covers starts/web, which is empty.
func TestFilesOfReleases(t *testing.T) {
	stored.EachWith(t, "starts/db", func(t *testing.T, dir string) {
		f, err := os.Open((&Starts{RunDir: dir}).file("db"))
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		stored.Keeps(t, stored.Read(t, dir, "starts/db"), readMark(f))
	})
}
