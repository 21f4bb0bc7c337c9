package luci

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"fangnetz/internal/admin/backup"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// IsVM reports whether the row shows a <vm>, as opposed to a <service>.
func (r row) IsVM() bool { return strings.HasPrefix(r.Name, "vm:") }

// formRelease returns the VM that a release form names.
func (q *request) formRelease(p picture) (row, error) {
	if q.session.may(q.Context(), q.site.now()) < wire.Configure {
		return row{}, problem{http.StatusForbidden, "Only an administrator can release a VM."}
	}
	s, err := p.find(q.FormValue("service"))
	if err != nil {
		return row{}, err
	}
	r := p.rows(func(o cluster.Service) bool { return o.Name == s.Name })[0]
	if !r.IsVM() {
		return row{}, problem{http.StatusBadRequest, s.Name + " is not a VM, so it cannot be released."}
	}
	return r, nil
}

// confirmRelease explains the release of a VM and asks for a confirmation.
func (q *request) confirmRelease() error {
	p, _ := q.site.feed.now(q.Context())
	r, err := q.formRelease(p)
	if err != nil {
		return err
	}
	page, err := q.previewRelease(r)
	if err != nil {
		return err
	}
	return q.show("release", "Release "+r.Name, false, p, page)
}

// releasePreview is a VM with the effects of its release on the other services.
type releasePreview struct {
	row
	Others []conf.Consequence
}

// EffectsID identifies what the page says about the VM and the other services.
func (r releasePreview) EffectsID() string { return digest(fmt.Sprint(r.Runs, r.Node, r.Others)) }

func (q *request) previewRelease(r row) (releasePreview, error) {
	active, err := q.configVersion(0)
	if err != nil {
		return releasePreview{}, err
	}
	next, _ := backup.WithoutVM(active.Text, strings.TrimPrefix(r.Name, "vm:")) // the release reports that error
	forecast, _ := q.session.cmand.Forecast(q.Context(), next)                  // without one, nothing is promised
	return releasePreview{r, conf.OtherConsequences(r.Name, forecast)}, nil
}

// release removes a VM from the cluster without stopping it, like ccs --releasevm.
func (q *request) release() error {
	p, _ := q.site.feed.now(q.Context())
	r, err := q.formRelease(p)
	if err != nil {
		return err
	}
	if q.confirms() {
		page, err := q.previewRelease(r)
		if err != nil {
			return err
		}
		if q.outdated(page.EffectsID()) {
			return q.askAgain("release", "Release "+r.Name, p, page)
		}
	}
	return q.begin("release "+r.Name, "/vms", func(ctx context.Context, c *wire.Client) (outcome, error) {
		released, err := c.Release(ctx, r.Name)
		text := "Released. It keeps running on " + released.Node + ", without failover. "
		if released.Node == "" {
			text = "Released. The cluster was not running it. "
		}
		return outcome{text: strings.TrimSpace(text + r.AfterRelease())}, err
	})
}
