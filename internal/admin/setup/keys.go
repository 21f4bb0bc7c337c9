package setup

import (
	"context"
	"os"
	"path/filepath"

	"fangnetz/internal/sys/ssh"
	"fangnetz/internal/sys/wait"
)

// Keys are the public SSH keys that a host offers for an exchange.
type Keys struct {
	Host string // its host keys, one per line
	// Login maps each node to which the host cannot log in for lack of keys to the key that it would use.
	Login map[string]string
}

// offerKeys creates a login key if one is needed for any of the nodes.
func offerKeys(ctx context.Context, nodes []string, altNames map[string]string) (a Answer) {
	a.Keys.Login = map[string]string{}
	files, _ := filepath.Glob("/etc/ssh/ssh_host_*_key.pub")
	for _, file := range files {
		text, _ := os.ReadFile(file) // the check of the logins reports an unknown host key
		a.Keys.Host += string(text) + "\n"
	}
	for i, err := range wait.Map(nodes, len(nodes), func(name string) error { return dial(ctx, ssh.Destination{Host: name}, altNames) }) {
		if !ssh.LacksKeys(err) {
			continue
		}
		key, err := (&ssh.Dialer{}).PublicKey(ctx, ssh.Destination{Host: nodes[i]})
		if err != nil {
			return Answer{Problems: []string{err.Error()}}
		}
		a.Keys.Login[nodes[i]] = key
	}
	return a
}

func trust(ctx context.Context, hostKeys map[string]string) (a Answer) {
	for name, keys := range hostKeys {
		if err := (&ssh.Dialer{}).Trust(ctx, ssh.Destination{Host: name}, keys); err != nil {
			a.Problems = append(a.Problems, err.Error())
		}
	}
	return a
}
