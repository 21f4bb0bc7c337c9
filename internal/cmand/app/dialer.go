package app

import (
	"cmp"
	"context"
	"net"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/ssh"
)

// nodeDialer returns a dialer that reaches each node by either of its names in the active configuration.
func nodeDialer(p paths) *ssh.Dialer {
	return &ssh.Dialer{Names: func(name string) []string { return conf.LinkNamesIn(lastConfig(p), name) }}
}

// lastConfig returns the cluster.conf that was last active on this node, or else the file, or else nothing.
func lastConfig(p paths) []byte {
	text := daemon.LastConfig(p.stateDir)
	if text == nil {
		text, _ = conf.ReadFile(p.config)
	}
	return text
}

// peerClients returns a client for the cmand of each node. Its connections end with ctx.
func peerClients(ctx context.Context, p paths) (clients []*wire.Client) {
	doc, err := conf.Parse(p.config, lastConfig(p))
	if err != nil {
		return nil
	}
	c, _ := doc.Config()
	for _, n := range cmp.Or(c, &conf.Config{}).Nodes {
		clients = append(clients, wire.Over(func(context.Context) (net.Conn, error) {
			conn, err := nodeDialer(p).Dial(ctx, ssh.Destination{Host: n.Name})
			if err != nil {
				return nil, err
			}
			context.AfterFunc(ctx, func() { conn.Close() })
			return conn.Dial("unix", p.socket)
		}))
	}
	return clients
}
