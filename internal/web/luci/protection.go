package luci

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

// followProtection keeps the cached protection report (the predicted effect of each node's failure) up to date
// until ctx is done, so that no page has to wait for it.
func (f *feed) followProtection(ctx context.Context) {
	for ctx.Err() == nil {
		_, changed := f.now(ctx)
		began := time.Now()
		f.fetchProtection(ctx)
		wait.Sleep(ctx, min(pulse, max(statusTimeout, share*time.Since(began))))
		select {
		case <-changed:
		case <-time.After(pulse):
		case <-ctx.Done():
		}
	}
}

func (f *feed) fetchProtection(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, replyTime)
	defer cancel()
	var latest *cluster.Protection
	problem := ""
	if report, err := f.cmand.Protection(ctx); err == nil {
		latest = &report
	} else if !errors.Is(err, &wire.Refusal{Code: wire.NoQuorum}) {
		problem = wire.SystemError(err)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if !reflect.DeepEqual(latest, f.protection) || problem != f.noReport {
		f.protection, f.noReport = latest, problem
		f.notify()
	}
}

// RisksOf returns the failover risks (services that would not survive a node failure) that concern the named
// node or service.
func (p picture) RisksOf(name string) (risks []cluster.Risk) {
	if p.Protection == nil {
		return nil
	}
	for _, r := range p.Protection.Risks {
		if r.Node == name {
			risks = append(risks, r)
		} else if slices.Contains(r.Services, name) {
			r.Services = []string{name}
			risks = append(risks, r)
		}
	}
	return risks
}
