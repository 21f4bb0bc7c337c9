package conf

import "github.com/beevik/etree"

// centralProcessing reads <rm central_processing>, whose only effect is to enable soft dependencies. It warns
// that RHCS event scripts are never run.
func (r *reader) centralProcessing(rm *etree.Element, c *Config) {
	r.flag(rm, "central_processing", &c.CentralProcessing)
	for _, e := range all(r.one(rm, "events"), "event") {
		name, _ := attr(e, "name")
		r.warn(e, "", "event script %q is never run: S-Lang is not supported; use depend, failover domains or cmannotifyd instead", name)
	}
}
