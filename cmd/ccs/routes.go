package main

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"fangnetz/internal/admin/backup"
	"fangnetz/internal/host/audit"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/wait"
)

// checkRoutes tests the migration paths to and from a joining node, unless they are plain SSH logins. `text` is the
// cluster.conf with that node.
func (p *preflight) checkRoutes(ctx context.Context, text []byte, joiner string) {
	config, err := backup.Load(text)
	if err != nil {
		return // the caller has reported it
	}
	for _, out := range wait.Map(config.Nodes, len(config.Nodes), func(n conf.Node) string {
		routes := slices.DeleteFunc(audit.Routes(config, n.ID), func(r audit.Route) bool {
			plain, old := r == audit.Route{From: r.From, To: r.To}, r.From != joiner && r.To != joiner
			return plain || old || p.hosts[r.To] == nil
		})
		if len(routes) == 0 || p.hosts[n.Name] == nil {
			return ""
		}
		ctx, cancel := context.WithTimeout(ctx, joinTime)
		defer cancel()
		question, _ := json.Marshal(routes) // a route has no value that can fail to encode
		out, err := p.hosts[n.Name].shell(ctx, adminPath+"cmand "+audit.RoutesCommand, string(question))
		if err != nil {
			return fmt.Sprintf("%s cannot test its migration paths: %v", n.Name, err)
		}
		return out
	}) {
		p.doubts = append(p.doubts, strings.FieldsFunc(out, func(r rune) bool { return r == '\n' })...)
	}
}
