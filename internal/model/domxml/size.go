package domxml

import (
	"cmp"
	"encoding/xml"
	"math"
	"strings"

	"fangnetz/internal/model/cluster"
)

// SizeOf returns the memory and CPU count of a definition, or zero if it cannot be parsed. It uses
// <memory> rather than <currentMemory>, because a guest can use all of <memory> until its balloon driver
// loads.
func SizeOf(definition string) cluster.Size {
	var d sizes
	if xml.Unmarshal([]byte(definition), &d) != nil {
		return cluster.Size{}
	}
	return d.total()
}

// SizeOfStatus is SizeOf for libvirt's status file of a running domain.
func SizeOfStatus(text string) cluster.Size {
	var status struct {
		Domain sizes `xml:"domain"`
	}
	if xml.Unmarshal([]byte(text), &status) != nil {
		return cluster.Size{}
	}
	return status.Domain.total()
}

type sizes struct {
	Memory    amount   `xml:"memory"`
	HugePages Present  `xml:"memoryBacking>hugepages"`
	Devices   []amount `xml:"devices>memory>target>size"`
	Cells     []struct {
		Amount uint64 `xml:"memory,attr"`
		Unit   string `xml:"unit,attr"`
	} `xml:"cpu>numa>cell"`
	VCPU struct {
		Max     uint16 `xml:",chardata"`
		Current uint16 `xml:"current,attr"`
	} `xml:"vcpu"`
}

func (d sizes) total() cluster.Size {
	var numa cluster.MiB
	for _, cell := range d.Cells {
		numa += Memory(cell.Amount, cell.Unit)
	}
	// With NUMA cells, libvirt computes the total as the cells plus the memory devices. The value of <memory>
	// already includes those devices.
	if numa > 0 {
		for _, device := range d.Devices {
			numa += Memory(device.Amount, device.Unit)
		}
	}
	size := cluster.Size{Memory: max(numa, Memory(d.Memory.Amount, d.Memory.Unit)), CPUs: int(cmp.Or(d.VCPU.Current, d.VCPU.Max, 1))}
	if d.HugePages {
		size.HugePages = size.Memory
	}
	return size
}

type amount struct {
	Amount uint64 `xml:",chardata"`
	Unit   string `xml:"unit,attr"`
}

// maxMemory is 1 PiB, expressed in MiB. It keeps sums of mistyped sizes from overflowing.
const maxMemory = 1 << 30

// Memory converts an amount in one of libvirt's units, rounding up. The default is KiB. M and MiB
// are powers of 1024, and MB is a power of 1000.
func Memory(amount uint64, unit string) cluster.MiB {
	unit = strings.ToLower(cmp.Or(unit, "k"))
	base, power := 1024.0, max(0, strings.IndexByte("bkmgtpe", unit[0]))
	if unit[1:] == "b" {
		base = 1000
	}
	return cluster.MiB(min(maxMemory, math.Ceil(float64(amount)*math.Pow(base, float64(power))/(1<<20))))
}
