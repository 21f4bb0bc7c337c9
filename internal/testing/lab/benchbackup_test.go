package lab

import (
	"crypto/rand"
	mathrand "math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// BenchmarkBackup saves a raw file of 8 GiB of random data, of which 1 % differs from the full copy in scattered blocks of
// 4 KiB. All files are on the disk of the test machine, and no run finds them in the page cache.
func BenchmarkBackup(b *testing.B) {
	const size, block = 8 << 30, 4096
	l := rack(b, 1, programs(b)...)
	must(b, l.PowerOn(b.Context()))
	h, w := l.Hosts[0], writer{name: "web", share: newShare(b, "pair")}
	w.share.mount(b, h)
	w.define(b, h)
	installBackupScript(b, h)
	allSucceed(b, h.WriteFile("/root/bin/clusvcadm", "#!/bin/sh\n", 0o755), h.WriteFile("/root/bin/cmand", "#!/bin/sh\necho /root/web.xml\n", 0o755))
	dir := filepath.Join(h.Logs(), "bench") // /var/log/bench on the host
	must(b, os.Mkdir(dir, 0o755))
	defer os.RemoveAll(dir)
	image, err := os.Create(dir + "/disk")
	must(b, err)
	defer image.Close()
	scribble := func(length, offset int) {
		data := make([]byte, length)
		rand.Read(data)
		_, err := image.WriteAt(data, int64(offset))
		must(b, err)
	}
	for offset := 0; offset < size; offset += 1 << 20 {
		scribble(1<<20, offset)
	}
	run(b, h, "sh", "-ec", "virsh attach-disk --config --cache none web /var/log/bench/disk vdb; virsh start web")
	seconds := func(script string) float64 {
		must(b, image.Sync())
		run(b, h, "sh", "-c", "cd /var/log/bench; rm -f plain; sync; dd if=disk iflag=nocache count=0")
		began := time.Now()
		out, err := h.Run(b.Context(), "sh", "-ec", "cd /var/log/bench; "+script)
		allSucceed(b, err, out.Err())
		return time.Since(began).Seconds()
	}
	const backup = "PATH=/root/bin:$PATH VM_BACKUP_LOCAL=1 VM_BACKUP_KEEP=1 /root/vm-backup web backup"
	full := seconds(backup)
	for _, n := range mathrand.Perm(size / block)[:size/block/100] {
		scribble(block, n*block)
	}
	results := samples{}
	for b.Loop() {
		plain, night := seconds("qemu-img convert -U -f raw -O qcow2 disk plain; sync plain"), seconds(backup)
		stored, err := os.Stat(dir + "/backup/current/vdb.qcow2")
		must(b, err)
		results.add("full-s", full)
		results.add("convert-s", plain)
		results.add("night-s", night)
		results.add("night/convert", night/plain)
		results.add("stored-%", 100*float64(stored.Size())/size)
	}
	results.report(b)
}
