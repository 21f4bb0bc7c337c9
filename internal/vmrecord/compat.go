package vmrecord

import "fangnetz/internal/domxml"

// ParseDomain and FormatXML remain until packages node and daemon call domxml themselves.
var ParseDomain, FormatXML = domxml.Open, (*domxml.Document).String

// EmulatedTPM returns domain if it has a swtpm device, or nil.
func EmulatedTPM(domain *domxml.Document) *domxml.Document {
	if domain.KeepTPM() {
		return domain
	}
	return nil
}
