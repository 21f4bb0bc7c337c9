package hypervisor

import (
	"strings"
	"testing"

	"fangnetz/internal/testing/prereq"
)

func TestBaselineCPU(t *testing.T) {
	prereq.Long(t)
	newHosts(t)
	cpu := func(vendor, feature string) string {
		return "<cpu><model>Nehalem</model><vendor>" + vendor + "</vendor>" + feature + "</cpu>"
	}
	got, err := BaselineCPU(t.Context(), []string{cpu("Intel", "<feature policy='require' name='movbe'/>"), cpu("Intel", "")})
	if err != nil || !strings.Contains(got, "<model") || strings.Contains(got, "policy='require' name='movbe'") {
		t.Errorf("BaselineCPU = %q, %v; want a model without movbe", got, err)
	}
	if got, err := BaselineCPU(t.Context(), []string{cpu("Intel", ""), cpu("AMD", "")}); err == nil {
		t.Errorf("BaselineCPU of two vendors = %q; want an error", got)
	}
}
