package lab

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/model/timing"
)

// BenchmarkMoveDisk moves a full disk of 2 GiB on the share of a pair, with clusvcadm and virsh in turn.
// The pause is the time between libvirt's events.
func BenchmarkMoveDisk(b *testing.B) {
	l := cordRack(b, 2, timing.DeviceTimeout)
	owner, w := l.Hosts[0], writer{name: "web", share: newShare(b, "pair")}
	for _, h := range l.Hosts {
		w.share.mount(b, h)
	}
	w.define(b, owner)
	run(b, owner, "dd", "if=/dev/urandom", "of="+w.image(), "bs=1M", "seek=1", "count=2047")
	text, err := l.AddWitness(b.Context(), pairConf(l, 1, cordToken, "<cman/>", `<vm name="web" autostart="0"/>`))
	must(b, err)
	startPair(b, l, text)
	awaitOnEach(b, deviceVotes, l.Hosts...)
	run(b, owner, "clusvcadm", "-e", "vm:web")
	run(b, owner, "sh", "-c", "setsid stdbuf -oL virsh event web --event lifecycle --loop --timestamp >/root/events 2>&1 &")

	image := w.image()
	move := func(command string) (seconds float64) {
		run(b, owner, "sh", "-ec", "clusvcadm --sync vm:web; sync")
		began := time.Now()
		run(b, owner, append(strings.Fields(command), image+"x")...)
		seconds = time.Since(began).Seconds()
		run(b, owner, "rm", image)
		image += "x"
		return seconds
	}
	results := samples{}
	for b.Loop() {
		ours := move("clusvcadm --move-disk vm:web --to")
		results.add("pause-ms", float64(lastPause(b, run(b, owner, "cat", "/root/events")).Milliseconds()))
		virsh := move("virsh blockcopy web hda --wait --pivot --transient-job --dest")
		results.add("clusvcadm-s", ours)
		results.add("virsh-s", virsh)
		results.add("clusvcadm/virsh", ours/virsh)
	}
	results.report(b)
}

// lastPause reads the output of virsh event.
func lastPause(b *testing.B, events string) time.Duration {
	at := map[string]time.Time{}
	for _, m := range regexp.MustCompile(`(?m)^(.*): event .*: (Suspended|Resumed)`).FindAllStringSubmatch(events, -1) {
		var err error
		at[m[2]], err = time.Parse("2006-01-02 15:04:05.000-0700", m[1])
		must(b, err)
	}
	if len(at) != 2 || at["Resumed"].Before(at["Suspended"]) {
		b.Fatalf("no complete pause in %q", events)
	}
	return at["Resumed"].Sub(at["Suspended"])
}
