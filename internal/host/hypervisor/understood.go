package hypervisor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/domxml"
)

// definitionErrors are the codes with which libvirt rejects the content of a definition.
var definitionErrors = []libvirt.ErrorNumber{libvirt.ERR_XML_ERROR, libvirt.ERR_XML_DETAIL, libvirt.ERR_CONFIG_UNSUPPORTED}

func (i inventory) Understands(ctx context.Context, definition string, writtenBy uint32) error {
	_, err := inquire(ctx, i, func(l *link) (none struct{}, _ error) {
		version, err := l.GetLibVersion()
		if err != nil || version >= writtenBy {
			return none, err
		}
		refusal, err := l.tryDefinition(domxml.Portable(definition))
		if refusal != "" {
			err = readiness.Unmet(fmt.Sprintf("needs a newer libvirt than %d.%d: %s", version/1_000_000, version/1000%1000, refusal))
		}
		return none, err
	})
	return err
}

// tryDefinition returns why libvirt would reject a definition, or "". libvirt has no dry run. It refuses a name with a
// newline after it has validated everything else, and before it changes anything.
func (l *link) tryDefinition(definition string) (refusal string, _ error) {
	domain, err := domxml.Open(definition)
	if err != nil {
		return "", err
	}
	domain.SetName(domain.Name + "\n")
	d, err := l.DomainDefineXML(domain.String())
	if err == nil { // no known version does that
		defer d.Free()
		return "", d.UndefineFlags(libvirt.DOMAIN_UNDEFINE_KEEP_NVRAM | libvirt.DOMAIN_UNDEFINE_KEEP_TPM)
	}
	reply, _ := errors.AsType[libvirt.Error](err)
	switch onlyTheName := reply.Code == libvirt.ERR_XML_DETAIL && reply.Domain == libvirt.FROM_XML; {
	case onlyTheName:
		return "", nil
	case slices.Contains(definitionErrors, reply.Code):
		return strings.ReplaceAll(reply.Message, "\n", ""), nil
	}
	return "", err
}
