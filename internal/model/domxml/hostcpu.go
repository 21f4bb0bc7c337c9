package domxml

import (
	"encoding/xml"
	"slices"

	"github.com/beevik/etree"
)

// HostModel returns the host's CPU in libvirt's domain capabilities as a <cpu> element, or "" if they have none.
func HostModel(capabilities string) string {
	var caps struct {
		Modes []struct {
			Name    string `xml:"name,attr"`
			Model   string `xml:"model"`
			Content string `xml:",innerxml"`
		} `xml:"cpu>mode"`
	}
	_ = xml.Unmarshal([]byte(capabilities), &caps)
	for _, mode := range caps.Modes {
		if mode.Name == "host-model" && mode.Model != "" {
			return "<cpu>" + mode.Content + "</cpu>"
		}
	}
	return ""
}

// RequiredFeatures returns the sorted names of the features that a <cpu> element requires.
func RequiredFeatures(element string) (names []string) {
	doc := etree.NewDocument()
	_ = doc.ReadFromString(element)
	for _, f := range doc.FindElements("cpu/feature[@policy='require']") {
		names = append(names, f.SelectAttrValue("name", ""))
	}
	return slices.Sorted(slices.Values(names))
}
