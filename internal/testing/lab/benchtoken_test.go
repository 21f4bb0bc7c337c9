package lab

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"
)

// BenchmarkToken compares the idle corosyncs of 16 nodes with and without cmand, at a token of 10 s.
// "defaults" is corosync alone, and "timers" adds the knet and token timers that cmand sets.
// The rotations of the token hardly depend on the speed of the host.
func BenchmarkToken(b *testing.B) {
	l := start(b, 16, programs(b)...)
	alone := func(timers string) func(*testing.B) {
		return func(b *testing.B) {
			var nodes strings.Builder
			for _, h := range l.Hosts {
				fmt.Fprintf(&nodes, "node {\nnodeid: %d\nname: %s\nring0_addr: %s\n}\n", h.number, h.Name, h.ClusterName())
			}
			text := "totem {\nversion: 2\ncluster_name: alone\ntoken: 10000\ntoken_coefficient: 0\ncrypto_cipher: aes256\ncrypto_hash: sha256\nkeyfile: /run/alone.key\n" +
				timers + "}\nquorum {\nprovider: corosync_votequorum\n}\nnodelist {\n" + nodes.String() + "}\nsystem {\nstate_dir: /run\n}\nlogging {\nto_syslog: no\n}\n"
			for _, h := range l.Hosts {
				must(b, h.WriteFile("/run/alone.key", strings.Repeat("k", 256), 0o400))
				must(b, h.WriteFile("/run/alone.conf", text, 0o600))
				run(b, h, "sh", "-c", "corosync -c /run/alone.conf >/dev/null 2>&1")
			}
			awaitOutput(b, l.Hosts[0], "= joined", len(l.Hosts), "corosync-cmapctl", "runtime.members")
			measureToken(b, l.Hosts)
			for _, h := range l.Hosts {
				h.Signal(syscall.SIGKILL, Named("corosync"))
				run(b, h, "sh", "-c", "rm -rf /dev/shm/qb-* /run/corosync.pid /run/alone.key")
			}
		}
	}
	b.Run("defaults", alone(""))
	b.Run("timers", alone("token_retransmits_before_loss_const: 10\ninterface {\nlinknumber: 0\nknet_ping_interval: 400\nknet_ping_timeout: 10000\n}\n"))
	b.Run("cmand", func(b *testing.B) {
		text := strings.NewReplacer(`token="2000"`, `token="10000"`, `clean_start="0"`, `clean_start="1" monitor_devices="0"`).Replace(Article{Version: 1}.Text(l.Hosts))
		for _, h := range l.Hosts {
			must(b, h.WriteFile(confFile, text, 0o640))
			must(b, h.Start(b.Context(), "cmand"))
			time.Sleep(190 * time.Millisecond) // real nodes start at unrelated moments
		}
		awaitOutput(b, l.Hosts[0], `"manager": true`, len(l.Hosts), "sh", "-c", "sleep 2; clustat --json")
		measureToken(b, l.Hosts)
	})
}

// measureToken reports the rotations of the token, one node's multicasts, and the CPU time of all corosyncs.
func measureToken(b *testing.B, hosts []*Host) {
	const window = 6 * time.Second // two heartbeats
	totals := func() map[string]float64 {
		values := map[string]float64{}
		for unit, key := range map[string]string{"rotations/s": "orf_token_rx", "multicasts/s": "mcast_tx"} {
			var n float64
			_, value, _ := strings.Cut(run(b, hosts[1], "corosync-cmapctl", "-m", "stats", "-g", "stats.srp."+key), "=")
			_, err := fmt.Sscan(value, &n)
			must(b, err)
			values[unit] = n
		}
		for _, h := range hosts {
			values["%core"] += 100 * cpuTime(b, h.Processes(Named("corosync"))[0].pid).Seconds()
		}
		return values
	}
	time.Sleep(window) // the work of joining ends
	results := samples{}
	for b.Loop() {
		before, began := totals(), time.Now()
		time.Sleep(window)
		for unit, after := range totals() {
			results.add(unit, (after-before[unit])/time.Since(began).Seconds())
		}
	}
	results.report(b)
}
