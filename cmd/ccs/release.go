package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"fangnetz/internal/admin/backup"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/conf"
)

// releaseVM has cmand remove a VM from the cluster without stopping it.
func (c *command) releaseVM(ctx context.Context, name string) error {
	name = strings.TrimPrefix(name, "vm:")
	service := "vm:" + name
	l, err := c.openLive(ctx)
	if err != nil {
		return fmt.Errorf("cannot release %s: %w", service, err)
	}
	next, _ := backup.WithoutVM(l.text, name) // the release reports that error
	forecast, _ := l.client.Forecast(ctx, next)
	released, err := l.client.Release(ctx, service)
	refusal, isRefusal := errors.AsType[*wire.Refusal](err)
	switch {
	case err == nil:
	case !isRefusal:
		return fmt.Errorf("cmand did not answer, so %s may or may not have been released; check with clustat: %s", service, wire.SystemError(err))
	default:
		return refusal
	}
	if released.Node == "" {
		c.println("Released %s. The cluster was not running it.", service)
	} else {
		c.println("Released %s. It keeps running on %s, without failover.", service, released.Node)
	}
	if advice := l.state.Service(service).AfterRelease(); advice != "" {
		fmt.Fprintln(c.stderr, advice)
	}
	for _, other := range conf.OtherConsequences(service, forecast) {
		c.hint("%s", other)
	}
	return nil
}
