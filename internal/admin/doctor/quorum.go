package doctor

import (
	"cmp"
	"context"
	"time"
)

// quorum reports a running cmand without quorum. It reports nothing if cmand does not answer, because the
// doctor may be run before cmand has ever been started.
func quorum(ctx context.Context, h *host, out *notes) error {
	if h.Status == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	st, err := h.Status(ctx)
	if err != nil {
		return nil
	}
	quorumDevice(st, out)
	if st.Quorate {
		return nil
	}
	advice := "start the missing nodes or repair the cluster network"
	for _, m := range st.Members {
		if m.Local && m.Problem != "" {
			advice = m.Problem
		}
	}
	out.fault("cman_tool nodes", "this node has no quorum and cannot start services; %s", cmp.Or(st.Waiting, advice))
	return nil
}
