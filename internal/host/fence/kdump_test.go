package fence_test

import (
	"testing"

	"fangnetz/internal/host/fence"
	"fangnetz/internal/model/conf"
)

func TestKdumpIsNotAskedForStatus(t *testing.T) {
	need(t, "fence_kdump")
	cfg := config(method("dump", device("kdump")))
	cfg.FenceDevices = []conf.FenceDevice{{Name: "kdump", Agent: "fence_kdump", Attrs: attrs("agent=fence_kdump")}}
	states, err := (&fence.Fencer{}).Status(t.Context(), cfg, 1, 0)
	if err != nil || len(states) != 1 || !states[0].NoStatus || states[0].Error != "" {
		t.Errorf("Status = %+v, %v", states, err)
	}
}
