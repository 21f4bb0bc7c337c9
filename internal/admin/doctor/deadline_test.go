package doctor

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/model/conf"
)

func TestHungChecksShareOneDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release, began := make(chan error), time.Now()
		defer close(release)
		hung := check{"hung", func(context.Context, *host, *notes) error { return <-release }}
		quick := check{"quick", func(context.Context, *host, *notes) error { return nil }}
		e := examine(t.Context(), Host{Conf: &conf.Config{}, Node: &conf.Node{}}, slices.Repeat([]check{hung, quick}, 10), time.Minute)
		if took := time.Since(began); took != 63*time.Second || len(e.Findings) != 10 {
			t.Errorf("%d findings after %v; want 10 after 63s", len(e.Findings), took)
		}
	})
}
