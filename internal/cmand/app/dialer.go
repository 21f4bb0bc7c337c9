package app

import (
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/ssh"
)

// nodeDialer returns a dialer that reaches each node by either of its names in the active configuration.
func nodeDialer(p paths) *ssh.Dialer {
	return &ssh.Dialer{Names: func(name string) []string {
		text := daemon.LastConfig(p.stateDir)
		if text == nil {
			text, _ = conf.ReadFile(p.config) // without a file, a node has one name
		}
		return conf.LinkNamesIn(text, name)
	}}
}
