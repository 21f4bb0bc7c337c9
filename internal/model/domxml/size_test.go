package domxml

import (
	"fmt"
	"testing"
)

func TestSizeOf(t *testing.T) {
	const cell, dimm = `<cpu><numa><cell memory="4" unit="G"/></numa></cpu>`, `<devices><memory model="dimm"><target><size unit="G">4</size></target></memory></devices>`
	for body, want := range map[string]string{
		`<memory>1048576</memory><currentMemory>1024</currentMemory><vcpu>2</vcpu>`:   "{1 GiB 2}",
		`<memory unit="MiB"> 1536 </memory><vcpu current="3">8</vcpu>`:                "{1.5 GiB 3}",
		`<memory unit="GB">1</memory>`:                                                "{954 MiB 1}",
		`<memory unit="G">10</memory>`:                                                "{10 GiB 1}",
		`<memory unit="bytes">1048577</memory>`:                                       "{2 MiB 1}",
		`<memory unit="EiB">18446744073709551615</memory>`:                            "{1048576 GiB 1}",
		`<cpu><numa><cell memory="1" unit="T"/><cell memory="1048576"/></numa></cpu>`: "{1025 GiB 1}",
		cell + dimm: "{8 GiB 1}",
		`<memory unit="G">8</memory>` + cell + dimm: "{8 GiB 1}",
		`<memory unit="G">6</memory>` + dimm:        "{6 GiB 1}",
		`<memory>-1</memory>`:                       "{0 MiB 0}",
		`<memory>`:                                  "{0 MiB 0}",
	} {
		size := SizeOf("<domain>" + body + "</domain>")
		if got := fmt.Sprintf("{%v %d}", size.Memory, size.CPUs); got != want || size.HugePages != 0 {
			t.Errorf("%s: got %v, want %s", body, size, want)
		}
	}
	const status = `<domstatus><domain><memory unit="G">2</memory><memoryBacking><hugepages/></memoryBacking></domain></domstatus>`
	if got := SizeOfStatus(status); got.Memory != 2048 || got.HugePages != 2048 {
		t.Errorf("a running VM with huge pages: got %v", got)
	}
}

func TestDisksOf(t *testing.T) {
	got := fmt.Sprint(DisksOf(`<domain><devices><disk><driver type="qcow2"/><source file="/a"/><target dev="vda"/></disk>
<disk><source pool="p" volume="v"/><target dev="vdb"/></disk>
<disk device="cdrom"><source protocol="https" name="x?token=secret"/><target dev="sda"/></disk></devices></domain>`))
	if want := "[{vda disk /a qcow2} {vdb disk p/v } {sda cdrom https }]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
