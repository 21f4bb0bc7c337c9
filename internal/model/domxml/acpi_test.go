package domxml

import "testing"

func TestLacksACPI(t *testing.T) {
	const agent = "<devices><channel><target name='org.qemu.guest_agent.0'/></channel></devices>"
	for definition, want := range map[string]bool{
		"<domain type='kvm'><os><type arch='x86_64'>hvm</type></os></domain>": true,
		"<domain type='qemu'/>": true,
		"<domain type='kvm'><features><acpi/></features></domain>":             false,
		"<domain type='kvm'>" + agent + "</domain>":                            false,
		"<domain type='kvm'><os><type arch='aarch64'>hvm</type></os></domain>": false,
		"<domain type='kvm'><os><type arch='s390x'>hvm</type></os></domain>":   false,
		"<domain type='xen'/>": false,
	} {
		if d, err := Parse(definition); err != nil || d.LacksACPI() != want {
			t.Errorf("LacksACPI(%s) = %v, %v; want %v", definition, d.LacksACPI(), err, want)
		}
	}
}
