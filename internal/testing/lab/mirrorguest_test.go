package lab

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// counterCode is a guest that increments a counter on its disk, and then reports it on its serial port. It reads the
// counter before each write, so an old replica or a second copy repeats a value. It halts after an I/O error.
const counterCode = "\x31\xc0\x8e\xd8\x8e\xc0\xfb\xbd\x01\x00" + // ds = es = 0; sti; bp = 1
	"\xba\x02\x06\xb4\x01\xef" + // enable the power button
	"\xb3\x20\xe8\x42\x00\xe8\x51\x00\xbf\x00\x80\xf3\x6d" + // loop: read the second sector to 0x8000
	"\x01\x2e\x00\x80\x31\xed\x66\xff\x06\x04\x80" + // Boot += bp; bp = 0; Count++
	"\xb3\x30\xe8\x2a\x00\xbe\x00\x80\xf3\x6f\xe8\x34\x00" + // write the sector, and wait
	"\xba\xf8\x03\xe8\x45\x00\xe8\x42\x00\x90\x90" + // report twice on the serial port
	"\xb1\x08\xf4\xe2\xfd" + // hlt for eight timer ticks
	"\xba\x00\x06\xed\xf6\xc4\x01\x74\xc2" + // jmp loop, unless the power button was pressed
	"\xb2\x04\xb8\x00\x20\xef\xf4\xeb\xfd" + // power off; halt: hlt forever
	"\xba\xf2\x01\xbe\x7b\x7c\x6e\x42\x80\xfa\xf7\x75\xf9\x88\xd8\xee\xeb\x0c" + // subroutine: send the command in bl
	"\xb2\xf7\xf4\xec\x84\xc0\x78\xfa\xa8\x01\x75\xdf" + // subroutine: hlt while the disk is busy; jmp halt after an error
	"\xb2\xf0\xb9\x00\x01\xc3" + // both return with the data port and a sector's length
	"\x01\x01\x00\x00\xe0" + // the command's operands: one sector at LBA 1
	"\xbe\x00\x80\xb9\x08\x00\xf3\x6e\xc3" // subroutine: report Boot and Count

// counterImage has the guest as its boot sector.
var counterImage = counterCode + strings.Repeat("\x00", 510-len(counterCode)) + "\x55\xaa" + strings.Repeat("\x00", 1<<20-512)

// counterXML returns the guest's definition. Its ballast makes a migration at 1 MiB/s last six seconds.
func counterXML(name, disk string, ballast bool) string {
	text := fmt.Sprintf(drbdWriter, name, disk)
	if !strings.HasPrefix(disk, "/dev/") {
		text = strings.NewReplacer(`type="block"`, `type="file"`, "<source dev", "<source file").Replace(text)
	}
	end := `<serial type="file"><source path="/var/log/` + name + `.acks" append="on"/></serial></devices>`
	if ballast {
		end += `<commandline xmlns="http://libvirt.org/schemas/domain/qemu/1.0"><arg value="-device"/><arg value="loader,addr=0x400000,force-raw=on,file=/srv/ballast"/></commandline>`
	}
	return strings.Replace(text, "</devices>", end, 1)
}

// ack is a write whose completion the guest has seen.
type ack struct {
	boot, count uint32
	host        *Host
}

// acks returns what a guest has reported on all hosts, in the order of its counter.
func (r *mirrorRig) acks(vm string) (all []ack) {
	for _, h := range r.pair {
		all = append(all, parseAcks([]byte(r.log(h, vm+".acks")), h)...)
	}
	slices.SortStableFunc(all, func(a, b ack) int { return cmp.Compare(a.count, b.count) })
	return all
}

// parseAcks skips a report that a power cut or a migration has torn. Its two halves then differ.
func parseAcks(log []byte, h *Host) (all []ack) {
	for len(log) >= 16 {
		a := ack{binary.LittleEndian.Uint32(log), binary.LittleEndian.Uint32(log[4:]), h}
		if whole := 0 < a.boot && a.boot < 256 && a.boot <= a.count && bytes.Equal(log[:8], log[8:16]); whole {
			all, log = append(all, a), log[16:]
		} else {
			log = log[1:]
		}
	}
	return all
}

func (r *mirrorRig) last(vm string) (a ack) {
	if all := r.acks(vm); len(all) > 0 {
		a = all[len(all)-1]
	}
	return a
}

// writes waits until a guest has made three more writes, and returns the last.
func (r *mirrorRig) writes(t testing.TB, vm string) ack {
	t.Helper()
	before := len(r.acks(vm))
	r.until(t, vm+" writes", func() bool { return len(r.acks(vm)) >= before+3 })
	return r.last(vm)
}

// wantBoots judges a guest, and checks how often it has booted.
func (r *mirrorRig) wantBoots(t *testing.T, vm string, want uint32) {
	t.Helper()
	if r.judge(t, vm); r.last(vm).boot != want {
		t.Errorf("%s has booted %d times; want %d", vm, r.last(vm).boot, want)
	}
}

// judge fails if a guest has lost an acknowledged write, or has written from two hosts, or if DRBD has seen a split brain.
func (r *mirrorRig) judge(t testing.TB, vms ...string) {
	t.Helper()
	for _, vm := range vms {
		all := r.acks(vm)
		for i := 1; i < len(all); i++ {
			a, b := all[i-1], all[i]
			if alternates := i > 1 && a.host != b.host && a.host != all[i-2].host; a.count == b.count || b.boot < a.boot || alternates {
				t.Fatalf("%s: write %d of boot %d on %s follows write %d of boot %d on %s", vm, b.count, b.boot, b.host.Name, a.count, a.boot, a.host.Name)
			}
		}
	}
	for _, h := range r.pair {
		if strings.Contains(r.log(h, "console"), "Split-Brain") {
			t.Fatalf("DRBD on %s has reported a split brain", h.Name)
		}
	}
}
