package confcheck

import (
	"fangnetz/internal/host/resource"
	"fangnetz/internal/model/conf"
)

// missingOCF warns of resources whose OCF agent is not installed on this host.
func (h *Host) missingOCF(doc *conf.Document, agents resource.Agents) (faults conf.Faults) {
	rm, ok := doc.Root().First("rm")
	if !ok || h == nil || h.Root == "" {
		return nil
	}
	rm.Walk(func(e conf.Element) {
		typ := agents.Find(e.Name())
		if _, isReference := e.Attr("ref"); typ == nil || isReference {
			return
		}
		if why := typ.MissingOCF(h.Root); why != "" {
			faults = append(faults, doc.Fault(conf.Warning, e, "", why))
		}
	})
	return faults
}
