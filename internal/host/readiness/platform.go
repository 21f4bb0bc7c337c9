package readiness

import (
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"slices"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
)

// capabilities is the part of libvirt's domain capabilities that the check uses.
type capabilities struct {
	VCPU struct {
		Max int `xml:"max,attr"`
	} `xml:"vcpu"`
	Firmware []string `xml:"os>enum>value"`
	Models   []string `xml:"cpu>mode>model"`
	Graphics []string `xml:"devices>graphics>enum>value"`
	Videos   []string `xml:"devices>video>enum>value"`
}

// platform checks KVM, the emulator, the machine type, firmware selection and the CPU.
func (c *vmCheck) platform(ctx context.Context) {
	d := c.domain
	c.notePassthrough(ctx, d)
	if d.Type == "kvm" && !c.require(c.stat(ctx, "/dev/kvm"), need("KVM device", "/dev/kvm"), "modprobe kvm_intel || modprobe kvm_amd # or enable virtualization in the firmware") {
		return
	}
	if d.Emulator != "" && !c.file(ctx, "emulator", d.Emulator) {
		return
	}
	p := Platform{d.Emulator, d.OS.Type.Arch, d.OS.Type.Machine, d.Type}
	caps, err := c.capabilities(ctx, p)
	if !c.require(err, need("machine type", cmp.Or(p.Machine, "default")), "virsh capabilities | grep machine") {
		return
	}
	if caps.VCPU.Max > 0 && d.VCPUs > caps.VCPU.Max {
		c.add(need("virtual CPUs", fmt.Sprint(d.VCPUs)), cluster.Blocker, "virsh domcapabilities", causeTooManyCPUs, d.VCPUs, caps.VCPU.Max)
	}
	if d.OS.Firmware == "efi" && d.OS.Loader.Path == "" && !slices.Contains(caps.Firmware, "efi") {
		c.add(need("firmware", "efi"), cluster.Blocker, "apt-get install ovmf || dnf install edk2-ovmf", causeNoFirmware)
	}
	for _, g := range d.Graphics {
		c.supported("graphics type", g.Type, caps.Graphics)
	}
	for _, v := range d.Videos {
		c.supported("video model", v.Type, caps.Videos)
	}
	if namesCPU(d) {
		c.require(c.customCPU(ctx, p, caps.Models), need("CPU model", d.CPU.Model), "virsh domcapabilities | grep usable")
	}
	c.understood(ctx)
}

// understood has an older libvirt validate the definition from a newer one, unless a refusal is already predicted.
func (c *vmCheck) understood(ctx context.Context) {
	c.mu.Lock()
	predicted := slices.ContainsFunc(c.problems, Problem.leftToLibvirt)
	c.mu.Unlock()
	if predicted || c.LastLibvirt == nil || c.req.Live != "" {
		return
	}
	if version := c.LastLibvirt(c.svc); version != 0 {
		c.require(c.libvirt.Understands(ctx, c.document.String(), version), need("the definition of", c.svc.Name),
			"virsh version # upgrade this node, or remove the setting from the VM")
	}
}

func (c *vmCheck) capabilities(ctx context.Context, p Platform) (capabilities, error) {
	return cached(c, "capabilities", p, func() (caps capabilities, err error) {
		text, err := c.libvirt.Capabilities(ctx, p)
		if err == nil {
			err = xml.Unmarshal([]byte(text), &caps)
		}
		return caps, err
	})
}

// supported checks that QEMU offers a type of device. Distributions omit some types or package them
// separately.
func (c *vmCheck) supported(kind, name string, offered []string) {
	if name != "" && name != "none" && len(offered) > 0 && !slices.Contains(offered, name) {
		c.add(need(kind, name), cluster.Blocker, "virsh domcapabilities", causeUnsupported, kind, name)
	}
}

func namesCPU(d *domxml.Domain) bool {
	return d.CPU.Model != "" && cmp.Or(d.CPU.Mode, "custom") == "custom"
}

// comparableCPU returns a VM's <cpu> for Libvirt.CompareCPU.
//
// With check="full", libvirt learns the answer only from the running QEMU. The comparison for check="partial"
// stands in for that. It accepts every feature of the host or the hypervisor, so it refuses no VM that can start.
func comparableCPU(d *domxml.Document) string {
	check := d.Domain.CPU.Check
	if check == "full" {
		check = "partial"
	}
	return d.BareCPU(check)
}

// customCPU asks libvirt whether it would start a VM with the named CPU model and its features.
func (c *vmCheck) customCPU(ctx context.Context, p Platform, models []string) error {
	cpu := comparableCPU(c.document)
	err := cachedError(c, cpu, p, func() error { return c.libvirt.CompareCPU(ctx, p, cpu) })
	if _, refused := errors.AsType[Unmet](err); refused && len(models) > 0 && !slices.Contains(models, c.domain.CPU.Model) {
		return Unmet("is unknown to the installed QEMU or libvirt")
	}
	return err
}
