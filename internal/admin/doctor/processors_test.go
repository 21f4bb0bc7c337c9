package doctor

import (
	"context"
	"errors"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
)

func TestBaseline(t *testing.T) {
	node := func(name, model string) cluster.Examination {
		f := healthy(t)
		f.outputs["virsh -c qemu:///system domcapabilities"] = "<domainCapabilities><cpu><mode name='maximum'/><mode name='host-model'>\n <model>" +
			model + "</model>\n <vendor>Intel</vendor>\n</mode><mode name='custom'><model>486</model></mode></cpu></domainCapabilities>"
		e := examine(t.Context(), f.write(), []check{{"processors", processors}}, checkTime)
		e.Node = name
		return e
	}
	var failure error
	libvirt := func(_ context.Context, cpus []string) (string, error) {
		const want = "<cpu><model>Haswell</model><vendor>Intel</vendor></cpu>\n<cpu><model>Skylake</model><vendor>Intel</vendor></cpu>"
		if input := strings.Join(cpus, "\n"); input != want {
			t.Errorf("libvirt gets %q; want %q", input, want)
		}
		return "<cpu mode='custom'>\n  <model>Haswell-noTSX</model>\n</cpu>\n", failure
	}
	if got := Baseline(t.Context(), libvirt, []cluster.Examination{node("n1", "Haswell"), node("n2", "Haswell"), {Node: "old"}}); got != nil {
		t.Errorf("findings for equal CPUs = %+v; want none", got)
	}
	unequal := []cluster.Examination{node("n1", "Haswell"), node("n2", "Skylake")}
	got := Baseline(t.Context(), libvirt, unequal)
	if !found(got, "advice processors n1, n2 differ; all of them support the CPU model Haswell-noTSX") ||
		!strings.HasSuffix(got[0].Command, "<cpu mode='custom'><model>Haswell-noTSX</model></cpu>") {
		t.Errorf("findings = %+v; want the baseline", got)
	}
	failure = errors.New("CPU vendors do not match")
	if got := Baseline(t.Context(), libvirt, unequal); !found(got, "advice processors no common model: CPU vendors do not match") {
		t.Errorf("findings = %+v; want libvirt's error", got)
	}
}
