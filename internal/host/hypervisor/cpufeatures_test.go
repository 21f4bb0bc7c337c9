package hypervisor

import (
	"slices"
	"testing"

	"fangnetz/internal/testing/prereq"
)

func TestCPUFeatures(t *testing.T) {
	prereq.Long(t)
	libvirt, err := newHosts(t).open(t).Inventory(vm("web"))
	if err != nil {
		t.Fatal(err)
	}
	// Only the expansion of the host's model names sse2, and no guest that can migrate has invtsc.
	features, err := libvirt.CPUFeatures(t.Context(), "qemu")
	if err != nil || !slices.IsSorted(features) || !slices.Contains(features, "sse2") || slices.Contains(features, "invtsc") {
		t.Errorf("CPUFeatures = %q, %v", features, err)
	}
}
