package luci

import (
	"context"
	"net/http"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
)

// whatIf shows cmand's forecast for a different set of online nodes.
func (q *request) whatIf() (err error) {
	if q.session.may(q.Context(), q.site.now()) < wire.Operate {
		return problem{http.StatusForbidden, "You have read-only access. To run simulations, join the group cluster and log in again."}
	}
	ctx, cancel := context.WithTimeout(q.Context(), wire.DryRunTime)
	defer cancel()
	p, _ := q.site.feed.now(q.Context())
	page := struct {
		Up    []string // the nodes that are selected as up
		Asked bool
		cluster.Forecast
	}{Up: q.URL.Query()["up"], Asked: q.FormValue("asked") != ""}
	if page.Asked {
		if page.Forecast, err = q.session.cmand.WhatIf(ctx, page.Up); err != nil {
			return problem{http.StatusConflict, "Cannot run the simulation: " + err.Error()}
		}
	}
	return q.show("whatif", "What if", false, p, page)
}
