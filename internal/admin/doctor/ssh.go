package doctor

import (
	"context"
	"fmt"
	"sync"
	"time"

	"fangnetz/internal/host/readiness"
)

// loginTime is what a login may take: a node that hangs is reported by name.
const loginTime = 45 * time.Second

// logins logs in to other nodes as a migration would.
func logins(ctx context.Context, h *host, say *notes) error {
	ctx, cancel := context.WithTimeoutCause(ctx, loginTime, fmt.Errorf("timed out after %v", loginTime))
	defer cancel()
	var wg sync.WaitGroup
	for _, n := range h.peers() {
		wg.Go(func() {
			if err := h.Login(ctx, n.Name); err != nil {
				say.fault(readiness.LoginRemedy(n.Name, err), "VMs cannot migrate from this node to %s: %v", n.Name, err)
			}
		})
	}
	wg.Wait()
	return nil
}
