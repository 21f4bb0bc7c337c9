package app

import (
	"context"
	"errors"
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
	"fangnetz/internal/model/domxml"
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
	routes := routesTo(c, id)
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

func routesTo(c *conf.Config, id cluster.NodeID) []ssh.Destination {
	node := c.NodeByID(id)
	if node == nil {
		return nil
	}
	routes := []ssh.Destination{{Host: node.Name}}
	for _, name := range node.AltNames { // known_hosts may list either name
		routes = append(routes, ssh.Destination{Host: name}, ssh.Destination{Host: node.Name, Via: name})
	}
	return routes
}

// guestsScript prints a NUL-terminated record for each sign of a guest, after the word "guests". A name follows "guest=", and
// anything else is a status file. libvirt starts a guest at boot if it has autostart, and libvirt-guests if its memory is saved.
const guestsScript = `printf '\0guests\0'
for f in /run/libvirt/qemu/*.xml /etc/libvirt/qemu/autostart/*.xml /var/lib/libvirt/qemu/save/*.save; do
	n=${f##*/}; [ ! -e "$f" ] || printf 'guest=%s\0' "${n%.*}"
done
for f in /run/libvirt/qemu/*.xml; do [ ! -e "$f" ] || { cat "$f" && printf '\0'; } || exit; done
grep -ahosz '^guest=[^,]*' /proc/[0-9]*/cmdline; true`

// guests implements daemon.AbsentGuests.
func (q inquirer) guests(ctx context.Context, c *conf.Config, id cluster.NodeID) ([]domxml.Domain, []string, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	routes := routesTo(c, id)
	outputs := make(chan string, len(routes))
	for _, to := range routes {
		go func() { outputs <- outputOn(ctx, to, "sh -c "+ssh.Quote(guestsScript)) }()
	}
	for range routes {
		if _, records, answered := strings.Cut(<-outputs, "\x00guests\x00"); answered {
			return parseGuests(records)
		}
	}
	return nil, nil, errors.New("the host does not answer")
}

// outputOn returns the output of a command that has succeeded on a host, or "".
func outputOn(ctx context.Context, to ssh.Destination, command string) string {
	conn, err := new(ssh.Dialer).Dial(ctx, to)
	if err != nil {
		return ""
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	out, err := conn.Output(ctx, command, "")
	if err != nil {
		return ""
	}
	return out
}

func parseGuests(records string) (running []domxml.Domain, names []string, _ error) {
	for record := range strings.SplitSeq(records, "\x00") {
		if name, isName := strings.CutPrefix(record, "guest="); isName {
			names = append(names, name)
		} else if record != "" {
			domain, err := domxml.ParseStatus(record)
			if err != nil {
				return nil, nil, err
			}
			running = append(running, domain)
		}
	}
	return running, names, nil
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
