package app

import (
	"context"
	"fmt"
	"net"
	"path/filepath"
	"strings"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/host/fence"
	"fangnetz/internal/host/qemuproc"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/ssh"
)

// inquirer asks about an absent node over SSH, and through its fence devices. It assumes that the node uses the
// same paths as this one.
type inquirer struct {
	*fence.Fencer
	paths
	local cluster.NodeID
}

// Ask tries all names of a node at once, because the fault may affect one network only. It returns the first
// conclusive answer.
func (q inquirer) Ask(ctx context.Context, c *conf.Config, id cluster.NodeID) rgmanager.Finding {
	node := c.NodeByID(id)
	if node == nil {
		return rgmanager.FindingNone
	}
	routes := []ssh.Destination{{Host: node.Name}}
	for _, name := range node.AltNames { // known_hosts may list either name
		routes = append(routes, ssh.Destination{Host: name}, ssh.Destination{Host: node.Name, Via: name})
	}
	findings := make(chan rgmanager.Finding, len(routes))
	for _, to := range routes {
		go func() { findings <- q.askHost(ctx, to, c.Name, id) }()
	}
	for range routes {
		select {
		case f := <-findings:
			if f != rgmanager.FindingNone {
				return f
			}
		case <-ctx.Done():
			return rgmanager.FindingNone
		}
	}
	return rgmanager.FindingNone
}

func (q inquirer) askHost(ctx context.Context, to ssh.Destination, clusterName string, id cluster.NodeID) rgmanager.Finding {
	conn, err := new(ssh.Dialer).Dial(ctx, to)
	if err != nil {
		return rgmanager.FindingNone
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	st, err := wire.Over(func(context.Context) (net.Conn, error) { return conn.Dial("unix", q.socket) }).Status(ctx)
	if err != nil {
		out, _ := conn.Output(ctx, stateScript(q.paths), "") // a failed command prints no finding
		return findingOfScript(out)
	}
	if st.Cluster.Name != clusterName || st.Local != id {
		return rgmanager.FindingNone
	}
	return rgmanager.FindingOf(st, q.local)
}

// stateScript returns the command that tells the state of a node whose cmand does not answer. The watchdog
// process runs from the start of cmand until cmand has left the cluster. A node without claim.json has never
// joined, so its guests do not count. A <service> counts as a guest.
func stateScript(p paths) string {
	return fmt.Sprintf(`if test -e %s; then echo %s; elif test -e %s; then :; `+
		`elif test -e %s && { %s || ls %s/*.json >/dev/null 2>&1; }; then echo %s; else echo %s; fi`,
		ssh.Quote(standInFile(p)), rgmanager.FindingRunning, ssh.Quote(watchdogSocket(p)),
		ssh.Quote(filepath.Join(p.stateDir, "claim.json")), qemuproc.ShellTest("/"), ssh.Quote(servicesDir(p)), rgmanager.FindingGuests, rgmanager.FindingStopped)
}

// findingOfScript reads the last line of the output, because a login shell can print other lines first.
func findingOfScript(out string) rgmanager.Finding {
	out = strings.TrimSpace(out)
	switch f := rgmanager.Finding(out[strings.LastIndexByte(out, '\n')+1:]); f {
	case rgmanager.FindingStopped, rgmanager.FindingGuests, rgmanager.FindingRunning:
		return f
	}
	return rgmanager.FindingNone
}
