package domxml

import (
	"encoding/xml"
	"io"
	"regexp"
	"slices"
	"strings"
)

// Portable removes what a newer libvirt adds to a definition by itself, and an older one rejects:
//
//   - the watchdog of the q35 chipset with its default action (libvirt 9.1);
//   - the request to select a firmware, beside the files that were selected (libvirt 9.2).
//
// The newer libvirt derives both again, so the guest gets the same hardware. All other bytes stay. The text can also be a
// snapshot that contains definitions. Invalid XML is returned unchanged.
//
// libvirt's flag VIR_DOMAIN_XML_MIGRATABLE removes more. It also drops the request if no files were selected, which
// turns a UEFI guest into a BIOS guest.
func Portable(text string) string {
	if !strings.Contains(text, "itco") && !strings.Contains(text, "firmware=") {
		return text
	}
	root, err := locateElements(text)
	if err != nil {
		return text
	}
	var kept strings.Builder
	from := 0
	for _, cut := range root.additions(text) {
		kept.WriteString(strings.TrimRight(text[from:cut.from], " \t\r\n"))
		from = cut.to
	}
	return kept.String() + text[from:]
}

// BareCheckpoint returns a checkpoint without its copy of the definition, which libvirt does not need for a backup.
// Invalid XML is returned unchanged.
func BareCheckpoint(text string) string {
	checkpoint, err := parseElement(text)
	if err != nil {
		return text
	}
	removeChildren(checkpoint, "domain")
	return format(checkpoint)
}

// span is a range of bytes.
type span struct{ from, to int }

// placed is an element with its position in a text.
type placed struct {
	xml.StartElement
	span
	tagEnd   int // the end of the start tag
	hasText  bool
	children []*placed
}

// locateElements returns a nameless parent of the root element.
func locateElements(text string) (*placed, error) {
	in, open := xml.NewDecoder(strings.NewReader(text)), []*placed{{}}
	for {
		from, current := int(in.InputOffset()), open[len(open)-1]
		token, err := in.Token()
		if err == io.EOF {
			return open[0], nil
		} else if err != nil {
			return nil, err
		}
		switch token := token.(type) {
		case xml.StartElement:
			e := &placed{StartElement: token, span: span{from: from}, tagEnd: int(in.InputOffset())}
			current.children, open = append(current.children, e), append(open, e)
		case xml.EndElement:
			current.to, open = int(in.InputOffset()), open[:len(open)-1]
		case xml.CharData:
			current.hasText = current.hasText || strings.TrimSpace(string(token)) != ""
		}
	}
}

func (e *placed) attribute(name string) string {
	if i := slices.IndexFunc(e.Attr, func(a xml.Attr) bool { return a.Name.Local == name }); i >= 0 {
		return e.Attr[i].Value
	}
	return ""
}

// child returns an empty element if there is none with that name.
func (e *placed) child(name string) *placed {
	if i := slices.IndexFunc(e.children, func(c *placed) bool { return c.Name.Local == name }); i >= 0 {
		return e.children[i]
	}
	return &placed{}
}

// additions returns the ranges that Portable removes below an element, in the order of the text.
func (e *placed) additions(text string) (cuts []span) {
	for _, c := range e.children {
		switch c.Name.Local {
		case "domainsnapshot", "domain", "inactiveDomain", "devices":
			cuts = append(cuts, c.additions(text)...)
		case "os":
			cuts = append(cuts, c.metRequest(text)...)
		case "watchdog":
			if c.attribute("model") == "itco" && c.attribute("action") == "reset" {
				cuts = append(cuts, c.span)
			}
		}
	}
	return cuts
}

var firmwareAttribute = regexp.MustCompile(`\sfirmware=['"]\w+['"]`)

// metRequest returns the parts of an <os> that request a firmware, provided that it names all files of that firmware.
func (e *placed) metRequest(text string) []span {
	loader := e.child("loader")
	hasVariables := e.child("nvram").attribute("template") != "" || loader.attribute("stateless") == "yes"
	complete := loader.attribute("type") == "rom" || loader.attribute("type") == "pflash" && hasVariables
	at := firmwareAttribute.FindStringIndex(text[e.from:e.tagEnd])
	if at == nil || !loader.hasText || !complete {
		return nil
	}
	cuts := []span{{e.from + at[0], e.from + at[1]}}
	if features := e.child("firmware"); features.to != 0 {
		cuts = append(cuts, features.span)
	}
	return cuts
}
