package domxml

import "encoding/xml"

// VNC is the VNC display of a domain.
type VNC struct {
	Index  int    // position among all displays, by which libvirt selects one
	Keymap string // a layout that QEMU imposes on all viewers, or ""
}

// VNCOf returns the VNC display of a definition. It reports false if there is none, or the XML is unreadable.
func VNCOf(definition string) (VNC, bool) {
	var d struct {
		Displays []struct {
			Type   string `xml:"type,attr"`
			Keymap string `xml:"keymap,attr"`
		} `xml:"devices>graphics"`
	}
	if xml.Unmarshal([]byte(definition), &d) != nil {
		return VNC{}, false
	}
	for i, display := range d.Displays {
		if display.Type == "vnc" {
			return VNC{i, display.Keymap}, true
		}
	}
	return VNC{}, false
}
