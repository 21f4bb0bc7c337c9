package lab

import (
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

const benchBallast = 512 // MiB

// BenchmarkMigration moves an idle and a busy guest to the other node and back with each method.
func BenchmarkMigration(b *testing.B) {
	l := newMigrationLab(b,
		memGuest{"idle", benchBallast, 0, 0, ""},
		memGuest{"busy", benchBallast, 256, 50, ""},
		memGuest{"parallel", benchBallast, 0, 0, `migrate_options="--parallel"`},
		memGuest{"direct", benchBallast, 0, 0, `migration_transport="tcp"`})
	b.Run("idle/interleaved", l.compareInTurn)
	for _, vm := range []string{"idle", "busy"} {
		b.Run(vm+"/clusvcadm", func(b *testing.B) { l.measure(b, vm, migrateCommand) })
	}
	b.Run("idle/clusvcadm-parallel", func(b *testing.B) { l.measure(b, "parallel", migrateCommand) })
	l.configureSSHD(b, "DisableForwarding yes\n")
	b.Run("idle/clusvcadm-relay", func(b *testing.B) { l.measure(b, "idle", migrateCommand) })

	turnOffGuard(b, l.Hosts...)
	run(b, l.host1, "clusvcadm", "--maintenance", "on")
	for _, vm := range []string{"idle", "busy"} {
		b.Run(vm+"/virsh-tcp", func(b *testing.B) { l.measure(b, vm, virshCommand+"tcp://TARGET") })
		b.Run(vm+"/virsh-tunnelled", func(b *testing.B) { l.measure(b, vm, virshCommand+"--tunnelled") })
	}
}

// BenchmarkMigrationLatency compares one stream with four at a round-trip time of 20 ms.
func BenchmarkMigrationLatency(b *testing.B) {
	l := newMigrationLab(b,
		memGuest{"streams-1", 2 * benchBallast, 0, 0, `migrate_options="--parallel-connections 1"`},
		memGuest{"streams-4", 2 * benchBallast, 0, 0, `migrate_options="--parallel-connections 4"`})
	config := sshConfig
	for _, h := range l.Hosts {
		config += fmt.Sprintf("Host %s\n HostName %s\n Port %d\n", h.ClusterName(), storageAddress, delayProxy(b, h.Address(Public)+":22", 10*time.Millisecond))
	}
	for _, h := range l.Hosts {
		must(b, h.WriteFile("/root/.ssh/config", config, 0o600))
	}
	for _, vm := range []string{"streams-1", "streams-4"} {
		b.Run(vm, func(b *testing.B) { l.measure(b, vm, migrateCommand) })
	}
}

const (
	migrateCommand = "clusvcadm -M vm:VM -m TARGET"
	virshCommand   = "virsh migrate --live --p2p --auto-converge --persistent --undefinesource VM qemu+ssh://TARGET/system "
)

// compareInTurn alternates between SSH, the direct path and virsh, so that a changing load affects all alike.
// virsh moves a guest that the cluster does not manage.
func (l migrationLab) compareInTurn(b *testing.B) {
	memGuest{"unmanaged", benchBallast, 0, 0, ""}.install(b, l.Hosts)
	l.watches["unmanaged"] = l.Watch("unmanaged")
	run(b, l.host1, "virsh", "start", "unmanaged")
	results := samples{}
	for b.Loop() {
		ssh := l.migrateOnce(b, "idle", migrateCommand)["MiB/s"]
		direct := l.migrateOnce(b, "direct", migrateCommand)["MiB/s"]
		virsh := l.migrateOnce(b, "unmanaged", virshCommand+"tcp://TARGET")["MiB/s"]
		results.add("ssh-MiB/s", ssh)
		results.add("direct-MiB/s", direct)
		results.add("virsh-MiB/s", virsh)
		results.add("direct/virsh", direct/virsh)
	}
	results.report(b)
	owner, _ := l.running(b, "unmanaged")
	run(b, owner, "virsh", "destroy", "unmanaged")
}

// measure runs one migration per iteration. Bytes and pause are libvirt's figures.
func (l migrationLab) measure(b *testing.B, vm, command string) {
	results := samples{}
	for b.Loop() {
		for unit, value := range l.migrateOnce(b, vm, command) {
			results.add(unit, value)
		}
	}
	results.report(b)
}

// migrateOnce moves a guest to the other node, and returns the measurements by unit.
func (l migrationLab) migrateOnce(b *testing.B, vm, command string) map[string]float64 {
	from, to := l.running(b, vm)
	argv := strings.Fields(strings.NewReplacer("VM", vm, "TARGET", to.ClusterName()).Replace(command))
	began, cpu := time.Now(), busySeconds(b)
	run(b, from, argv...)
	took, cpu := time.Since(began).Seconds(), busySeconds(b)-cpu
	stats := run(b, to, "virsh", "domjobinfo", vm, "--completed", "--rawstats")
	field := func(name string) (value float64) {
		_, rest, _ := strings.Cut(stats, "\n"+name+":")
		if _, err := fmt.Sscan(rest, &value); err != nil {
			b.Fatalf("no %s in %s", name, stats)
		}
		return value
	}
	mib := field("data_processed") / (1 << 20)
	return map[string]float64{"s": took, "MiB/s": mib / took, "pause-ms": field("downtime"), "cpu-s/GiB": cpu / mib * 1024}
}

// busySeconds returns the CPU time that the whole machine has used.
func busySeconds(b *testing.B) (seconds float64) {
	stat, err := os.ReadFile("/proc/stat")
	must(b, err)
	fields := strings.Fields(string(stat))
	for _, i := range []int{1, 2, 3, 6, 7} { // user, nice, system, irq, softirq
		ticks, err := strconv.ParseFloat(fields[i], 64)
		must(b, err)
		seconds += ticks / 100
	}
	return seconds
}

// delayProxy forwards TCP connections with a delay in each direction, and returns its port.
func delayProxy(b *testing.B, target string, delay time.Duration) int {
	l, err := net.Listen("tcp", storageAddress+":0")
	must(b, err)
	b.Cleanup(func() { l.Close() })
	go func() {
		for {
			near, err := l.Accept()
			if err != nil {
				return
			}
			far, err := net.Dial("tcp", target)
			if err != nil {
				near.Close()
				continue
			}
			go copyDelayed(near, far, delay)
			go copyDelayed(far, near, delay)
		}
	}()
	return l.Addr().(*net.TCPAddr).Port
}

func copyDelayed(dst, src net.Conn, delay time.Duration) {
	type chunk struct {
		buffer *[256 << 10]byte
		n      int
		due    time.Time
	}
	queue := make(chan chunk, 1024)
	buffers := sync.Pool{New: func() any { return new([256 << 10]byte) }}
	go func() {
		defer close(queue)
		for {
			buffer := buffers.Get().(*[256 << 10]byte)
			n, err := src.Read(buffer[:])
			if err != nil {
				return
			}
			queue <- chunk{buffer, n, time.Now().Add(delay)}
		}
	}()
	for c := range queue {
		time.Sleep(time.Until(c.due))
		dst.Write(c.buffer[:c.n]) // after an error, the other direction closes src
		buffers.Put(c.buffer)
	}
	dst.Close()
}
