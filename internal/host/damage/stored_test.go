package damage

import (
	"slices"
	"testing"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/stored"
)

func TestFilesOfReleases(t *testing.T) {
	const file = "damage/web/1a9dfd81efed45eb"
	stored.Decodes[storedReport](t, file)
	stored.EachWith(t, file, func(t *testing.T, dir string) {
		r, want := &Reports{StateDir: dir}, []cluster.Damage{{Service: "web", Text: "Text-2"}}
		if got := r.List(); !slices.Equal(got, want) {
			t.Errorf("List = %v; want %v", got, want)
		}
		if got, err := r.Dismiss("web"); err != nil || !slices.Equal(got, want) || len(r.List()) > 0 {
			t.Errorf("Dismiss = %v, %v, and leaves %v; want %v, and no report", got, err, r.List(), want)
		}
	})
}
