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

// FreeDisplays lets libvirt choose the ports of the displays. With `loopback`, they listen only on the host itself.
func (d *Document) FreeDisplays(loopback bool) {
	for _, display := range d.root.FindElements("devices/graphics") {
		if display.RemoveAttr("port") != nil || display.SelectAttr("tlsPort") != nil {
			display.RemoveAttr("tlsPort")
			display.CreateAttr("autoport", "yes")
		}
		if display.SelectAttr("websocket") != nil {
			display.CreateAttr("websocket", "-1")
		}
		if onSocket := display.FindElement("listen[@type='socket']") != nil || display.FindElement("listen[@type='none']") != nil; loopback && !onSocket {
			removeChildren(display, "listen")
			display.CreateAttr("listen", "127.0.0.1")
		}
	}
}
