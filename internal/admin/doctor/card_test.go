package doctor

import (
	"context"
	"testing"

	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/cluster"
)

func TestHotpluggedCardIsAdvice(t *testing.T) {
	h := healthy(t).write()
	h.Readiness = func(_ context.Context, req readiness.Request) readiness.Report {
		card := readiness.Problem{Cause: "hotplugged-card", Severity: cluster.Caution, Check: "libvirt", Text: "network card"}
		return readiness.Report{Problems: map[string]readiness.Problems{req.VMs[0].FullName(): {card}}}
	}
	if got := Examine(t.Context(), h).Findings; !found(got, "advice libvirt network card") {
		t.Errorf("the findings are %+v; want advice about the card", got)
	}
}
