package main

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/ssh"
)

// ownKeysScript prints the public keys with which the user can log in to the nodes in $n. A private key needs no .pub file.
const ownKeysScript = `exec 2>/dev/null </dev/null; cat ~/.ssh/*.pub
{ ls -d ~/.ssh/id_*; for node in $n; do ssh -G -- "$node" | sed -n "s,^identityfile ~,identityfile $HOME,; s,^identityfile ,,p"; done; } |
sort -u | while read -r key; do [ ! -f "$key" ] || { cat "$key.pub"; ssh-keygen -y -P '' -f "$key"; }; done; true`

// logins describes the SSH keys of the nodes that remain in a cluster.
type logins struct {
	hostnames  map[string]string // of the reachable nodes
	own        map[string]string // each reachable node's public keys
	authorized string            // all their authorized_keys files
}

func (c *command) scriptOn(ctx context.Context, node, script, stdin string) (string, error) {
	h, err := c.shellOn(ctx, node)
	if err != nil {
		return "", err
	}
	return h.script(ctx, script, stdin)
}

func (c *command) readLogins(ctx context.Context, nodes []string) logins {
	l := logins{hostnames: map[string]string{}, own: map[string]string{}}
	for _, node := range nodes {
		own, err := c.scriptOn(ctx, node, "uname -n; n="+ssh.Quote(strings.Join(nodes, " "))+"; "+ownKeysScript, "")
		if err != nil {
			continue // revokeLogin reports a node that is down
		}
		l.hostnames[node], l.own[node], _ = strings.Cut(own, "\n")
		authorized, _ := c.scriptOn(ctx, node, "cat ~/.ssh/authorized_keys", "") // the file need not exist
		l.authorized += authorized + "\n"
	}
	return l
}

// names returns the names that the comment of a node's key may have. Release 0.12 also wrote the host name there. If
// the node host1-cluster is the host host1, the node host2-cluster is taken to be host2.
func (l logins) names(node string) []string {
	short := func(name string) string { return strings.ToLower(strings.Split(name, ".")[0]) }
	names := []string{node}
	for other, hostname := range l.hostnames {
		suffix, extends := strings.CutPrefix(short(other), short(hostname))
		if name, fits := strings.CutSuffix(short(node), suffix); extends && fits && suffix != "" {
			names = append(names, name)
		}
	}
	return names
}

// revokeLogin removes from all nodes the SSH key that set-up has installed for the former host of a node, and reports
// whether it has found one. A key stays if one of the nodes uses it too, as cloned hosts do.
func (c *command) revokeLogin(ctx context.Context, nodes []string, former string) (revoked bool) {
	l := c.readLogins(ctx, nodes)
	if _, reached := l.own[former]; !reached && slices.Contains(nodes, former) {
		return false // the key of the node's present host is unknown, and has the same comment
	}
	hostname, _ := c.scriptOn(ctx, former, "uname -n", "") // the host may be dead
	names := append(l.names(former), strings.Fields(hostname)...)
	keys := once(ssh.KeysOf(names, l.authorized))
	for _, node := range without(nodes, former) {
		own, reached := l.own[node]
		switch listed := ssh.KeysOf(l.names(node), l.authorized); {
		case slices.ContainsFunc(keys, func(key string) bool { return strings.Contains(own, key) }):
			c.warn("the former host of %s can still log in, because %s uses the same SSH key; replace that key on all nodes", former, node)
		case !reached && len(listed) == 0 && len(keys) > 0: // a shared key is listed under only one name
			c.warn("the former host of %s can still log in, because %s is unreachable and may use the same SSH key; repeat this command when that node is up", former, node)
			return false
		case !reached:
			l.own[node] = strings.Join(listed, " ")
		}
	}
	inUse := strings.Join(slices.Collect(maps.Values(l.own)), "\n")
	for _, node := range nodes {
		removed, err := c.scriptOn(ctx, node, ssh.RevokeScript(names), inUse)
		if err != nil {
			c.warn("%s may still log in to %s: %v; repeat this command when that node is up", former, node, err)
		}
		c.printIf(removed != "", "Removed the former SSH key of "+former+" on "+node+".")
		revoked = revoked || removed != ""
	}
	return revoked
}

// revokeAccess ends the root login of a retired node, and changes the corosync key.
func (c *command) revokeAccess(ctx context.Context, l *live, retired string) {
	c.revokeLogin(ctx, without(namesOf(l.config), retired), retired)
	c.revokeKey(ctx, l)
}

// revokeKey has cmand change the corosync key, now or as soon as it can.
func (c *command) revokeKey(ctx context.Context, l *live) {
	switch a, err := l.client.Genkey(ctx, wire.Genkey{Revoke: true}); {
	case errors.Is(err, &wire.Refusal{Code: wire.Unsupported}): // the cluster uses no key
	case err != nil:
		c.warn("the former host still knows the corosync key: %v; run ccs_tool genkey", err)
	case a.Active:
		c.println("Changed the corosync key.")
	default:
		c.println("The corosync key will change later: %s.", a.Postponed)
	}
}

// finishKeyChange is revokeKey, unless cmand has already replaced the `known` key.
func (c *command) finishKeyChange(ctx context.Context, l *live, known keyState) {
	now, err := l.readKeys(ctx, l.config.KeyFile)
	if replaced := now.active != known.active && now.active != known.pending; err == nil && known.exists() && replaced {
		c.println("Changed the corosync key.")
		return
	}
	c.revokeKey(ctx, l)
}

// isReplacement reports whether a host that is about to join takes the place of another one.
func isReplacement(ctx context.Context, h *shellHost, config *conf.Config, node string) bool {
	if config.NodeByName(node) == nil {
		return false
	}
	found, err := h.readKeys(ctx, config.KeyFile)
	return err != nil || !found.hasRun || !found.exists()
}
