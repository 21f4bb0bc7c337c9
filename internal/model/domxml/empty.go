package domxml

import "github.com/beevik/etree"

// Empty returns the definition of a VM without devices. `cpu` is its <cpu> element. Each argument but the
// domain type may be empty, which selects libvirt's default.
func Empty(domainType, arch, machine, emulator, cpu string) string {
	root := etree.NewElement("domain")
	root.CreateAttr("type", domainType)
	root.CreateElement("name").SetText("cmand-check")
	root.CreateElement("memory").SetText("65536")
	osType := root.CreateElement("os").CreateElement("type")
	osType.SetText("hvm")
	for _, a := range [][2]string{{"arch", arch}, {"machine", machine}} {
		if a[1] != "" {
			osType.CreateAttr(a[0], a[1])
		}
	}
	if e, err := parseElement(cpu); err == nil {
		root.AddChild(e)
	}
	if emulator != "" {
		root.CreateElement("devices").CreateElement("emulator").SetText(emulator)
	}
	return format(root)
}
