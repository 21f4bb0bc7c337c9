package doctor

import (
	"context"
	"fmt"
	"sync"
	"time"

	"fangnetz/internal/host/readiness"
)

// loginTime is the timeout of an SSH login. It is shorter than the timeout of the whole check (checkTime), so
// that a hung node is reported by name.
const loginTime = 45 * time.Second

// logins checks that this node can log in to the other nodes over SSH, as a VM migration does.
func logins(ctx context.Context, h *host, out *notes) error {
	ctx, cancel := context.WithTimeoutCause(ctx, loginTime, fmt.Errorf("timed out after %v", loginTime))
	defer cancel()
	var wg sync.WaitGroup
	for _, n := range h.peers() {
		wg.Go(func() {
			if err := h.Login(ctx, n.Name); err != nil {
				out.peerFault(n.Name, readiness.LoginRemedy(n.Name, err), "VMs cannot migrate from this node to %s: %v", n.Name, err)
			}
		})
	}
	wg.Wait()
	return nil
}
