package main

import (
	"context"
	_ "embed"
	"fmt"
	"strings"

	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/ssh"
)

//go:embed inherit.sh
var inheritScript string

// inherit gives a new member the hooks of another one, and its changes to the units of the backup.
func (c *command) inherit(ctx context.Context, from, to *shellHost, config *conf.Config) error {
	share := config.BackupDir
	if config.BackupLocal {
		share = ""
	}
	out, err := from.script(ctx, "set -- pack "+ssh.Quote(from.conf)+"\n"+inheritScript, "")
	if err == nil {
		out, err = to.script(ctx, "set -- unpack "+ssh.Quote(to.conf)+" "+ssh.Quote(share)+"\n"+inheritScript, out)
	}
	if err != nil {
		return fmt.Errorf("%s is a member, but may lack the hooks; copy the directories in /etc/cluster, and enable cmannotifyd: %w", to.name, err)
	}
	for line := range strings.Lines(out) {
		c.warn("%s: %s", to.name, strings.TrimSpace(line))
	}
	return nil
}
