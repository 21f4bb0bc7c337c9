package doctor

import (
	"context"
	"strings"
)

// processors records this node's CPU model for each VM that uses host-passthrough and may run on other
// nodes. Compare warns if the models differ, because live migration may then crash the guest.
func processors(_ context.Context, h *host, say *notes) error {
	model := ""
	for line := range strings.Lines(h.read("/proc/cpuinfo")) {
		if key, value, _ := strings.Cut(line, ":"); strings.TrimSpace(key) == "model name" {
			model = strings.TrimSpace(value)
			break
		}
	}
	for _, m := range h.vms() {
		if m.domain.CPU.Mode == "host-passthrough" && !m.alone && model != "" {
			say.fact("processor", m.FullName(), model)
		}
	}
	return nil
}
