package readiness

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"fangnetz/internal/model/conf"
)

// olderLibvirt lacks the machine type "new" and the CPU feature "avx512f".
type olderLibvirt struct{ fakeLibvirt }

func (*olderLibvirt) Job(context.Context, string) (string, error) { return "", nil }

func (l *olderLibvirt) Capabilities(ctx context.Context, p Platform) (string, error) {
	if p.Machine == "new" {
		return "", Missing
	}
	return l.fakeLibvirt.Capabilities(ctx, p)
}

func (*olderLibvirt) CPUFeatures(context.Context, string) ([]string, error) {
	return []string{"avx", "rtm"}, nil
}

func (*olderLibvirt) CompareCPU(_ context.Context, _ Platform, cpu string) error {
	if strings.Contains(cpu, "avx512f") && strings.Contains(cpu, "partial") {
		return Unmet("lacks avx512f")
	}
	return nil
}

// The definition fits everywhere. Only the running guest's XML shows the risk.
func TestRunningGuest(t *testing.T) {
	here, there := hostFiles(t), hostFiles(t)
	writeFiles(t, here, map[string]string{"/proc/cpuinfo": "model\t: 85\nmodel name\t: Xeon  A\nflags\t: x\n\nmodel\t: 85\n"})
	writeFiles(t, there, map[string]string{"/proc/cpuinfo": "CPU part\t: 0xd0c\n"})
	for live, want := range map[string]string{
		"<cpu check='full'><model>Skylake</model></cpu>":                          "[]",
		"<cpu check='full'><model>Skylake</model><feature name='avx512f'/></cpu>": "[the running guest's CPU lacks avx512f]",
		"<os><type machine='new'/></os>":                                          "[the running guest's machine type new does not exist]",
		"<cpu mode='host-passthrough'/>":                                          "[]",
	} {
		const definition = "<cpu mode='host-model'/>"
		node, req := fakeNode(here, &olderLibvirt{fakeLibvirt{live: "<domain type='kvm'>" + live + "</domain>"}}, definition, definition)
		req.MigrateTo = map[string][]string{"vm:0": {"n2"}, "vm:1": {"n2"}}
		node.Login = func(context.Context, conf.Service, string) error { return nil }
		source := Check(t.Context(), node, req)
		if len(source.Guests) != 1 || fmt.Sprint(source.Guests[0].Services) != "[vm:0 vm:1]" {
			t.Fatalf("%s: guests = %+v; want one entry for both VMs", live, source.Guests)
		}
		node, req = fakeNode(there, &olderLibvirt{}, definition, definition)
		if sees := strings.Contains(live, "passthrough"); source.CPU != "Xeon A, model 85" || source.Passthrough["vm:1"] != sees || (len(source.Features) == 2) != sees {
			t.Errorf("%s: the source has the CPU %q with %q for %v", live, source.CPU, source.Features, source.Passthrough)
		}
		req.Guests = source.Guests
		if got := fmt.Sprint(GuestWarnings("vm:1", Check(t.Context(), node, req))); got != want {
			t.Errorf("%s: warnings = %s; want %s", live, got, want)
		}
	}
}
