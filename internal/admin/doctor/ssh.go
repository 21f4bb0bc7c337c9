package doctor

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/ssh"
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
			switch err := h.Login(ctx, n.Name); {
			case errors.As(err, new(cluster.Detour)):
				out.warn("ip address # on both nodes", "the migration path to %s does not work: %v", n.Name, err)
			case err != nil:
				out.peerFault(n.Name, readiness.LoginRemedy(n.Name, err), "VMs cannot migrate from the node to %s: %v", n.Name, err)
			case len(n.AltNames) > 0:
				h.linkLogins(ctx, out, n)
			}
		})
	}
	wg.Wait()
	return nil
}

// linkLogins reports a cluster link that could not carry the migrations to a node.
func (h *host) linkLogins(ctx context.Context, out *notes, n conf.Node) {
	for link, name := range n.Names() {
		if err := h.LinkLogin(ctx, n.Name, name); err != nil && !ssh.LacksKeys(err) {
			out.advise("ip address; nft list ruleset; sshd -T | grep -i listenaddress # on both nodes",
				"SSH does not reach %s on cluster link %d, so migrations depend on the other link: %v", n.Name, link, err)
		}
	}
}
