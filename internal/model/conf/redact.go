package conf

import (
	"strings"

	"github.com/beevik/etree"
)

// RedactedText returns the configuration in a form that can be shared with third parties. Comments and
// text are removed, because they often hold old passwords. Fence devices keep only the values that are
// known to be harmless. Commands keep only the program name.
func (d *Document) RedactedText() string {
	out := etree.NewDocument()
	if root := d.root(); root != nil {
		copyRedacted(&out.Element, root)
	}
	out.Indent(2)
	text, _ := out.WriteToString() // writing to memory cannot fail
	return text
}

func copyRedacted(parent, e *etree.Element) {
	copied := parent.CreateElement(e.FullTag())
	for _, a := range e.Attr {
		copied.CreateAttr(a.FullKey(), redactedValue(e.Tag, strings.ToLower(a.Key), a.Value))
	}
	for child := range e.ChildElementsSeq() {
		copyRedacted(copied, child)
	}
}

func redactedValue(tag, key, value string) string {
	fenceArgument := (tag == "fencedevice" || tag == "device") && key != "name"
	harmless := hasWord(plain, key) || hasWord(open, key)
	timeout := tag == "totem" && strings.Contains(key, "token")
	switch {
	case strings.HasSuffix(key, "program"):
		if program := ProgramName(value); program != value {
			return program + " " + Redacted
		}
	case fenceArgument && !harmless, IsSecret(key) && !timeout, len(secretsIn(value, false)) > 0:
		return Redacted
	}
	return value
}
