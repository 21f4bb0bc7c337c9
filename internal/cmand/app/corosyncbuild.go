package app

import (
	"context"
	"errors"
	"os/exec"

	"fangnetz/internal/host/corosync"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/proc"
)

// checkCorosyncBuild fails if the corosync that is about to start lacks a feature that c needs.
func checkCorosyncBuild(ctx context.Context, runDir string, c *conf.Config) error {
	if c.Totem.SecAuth || corosync.Running(runDir) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, stopTime)
	defer cancel()
	cmd, out := exec.Command("corosync", "-v"), proc.Head(4<<10)
	cmd.Stdout = out
	// A failure is ignored here, because the attempt to start corosync reports it.
	_ = proc.Run(ctx, cmd)
	if why := c.UnsupportedBy(out.String()); why != "" {
		return configError{errors.New(why)}
	}
	return nil
}
