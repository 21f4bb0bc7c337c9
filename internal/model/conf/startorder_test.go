package conf

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func withServices(t *testing.T, elements string) (*Config, Faults) {
	t.Helper()
	doc, err := Parse("cluster.conf", []byte(`<cluster name="c" config_version="1"><clusternodes><clusternode name="n" nodeid="1"/></clusternodes>`+
		"<rm>\n"+elements+"</rm></cluster>"))
	if err != nil {
		t.Fatal(err)
	}
	return doc.Config()
}

func TestGuestFaults(t *testing.T) {
	for attrs, want := range map[string]string{
		`after="vm:b"`:         "vm:a starts after itself (vm:a > vm:b > vm:a)",
		`after="vm:a"`:         "vm:a starts after itself (vm:a > vm:a)",
		`after="b"`:            `warning: vm:a starts after "b", which does not exist`,
		`ready="yes"`:          `warning: ready "yes" is ignored: expected started or agent`,
		`guest_shutdown="off"`: `warning: guest_shutdown "off" is ignored`,
		`ready_timeout="5m"`:   `warning: ready_timeout "5m" is ignored`,
		`ready_timeout="0"`:    "warning: ready_timeout 0 is ignored",
		`ready_delay="300"`:    "warning: ready_delay 300 of vm:a is cut short",
		`heartbeat="agent"`:    "advice: if vm:a hangs, it is reported but not restarted",
	} {
		_, faults := withServices(t, `<vm name="a" `+attrs+`/><vm name="b" depend="vm:a"/>`)
		if !strings.Contains(faults.Error(), "cluster.conf:2:14: "+want) {
			t.Errorf("%s: %v; want %s", attrs, faults, want)
		}
	}
}

// TestStartOrderCycles compares random orders with their transitive closure.
func TestStartOrderCycles(t *testing.T) {
	const n = 6
	name := func(i int) string { return fmt.Sprint("vm:", i) }
	cyclic := func(services []Service) bool {
		var reaches [n][n]bool
		for step := range n * n {
			reaches[step/n][step%n] = slices.Contains(services[step/n].earlier(), name(step%n))
		}
		for step := range n * n * n {
			via, from, to := step/n/n, step/n%n, step%n
			reaches[from][to] = reaches[from][to] || reaches[from][via] && reaches[via][to]
		}
		for step := range n * n {
			if from, to := step/n, step%n; slices.Contains(services[from].After, name(to)) && reaches[to][from] {
				return true
			}
		}
		return false
	}
	for seed := range uint64(500) {
		r, text, written := rand.New(rand.NewPCG(seed, 0)), "", make([]Service, n)
		for i := range written {
			s := &written[i]
			s.After, s.Depend = []string{name(r.IntN(4 * n)), name(r.IntN(4 * n))}, name(r.IntN(3*n))
			text += fmt.Sprintf(`<vm name="%d" after="%s," depend="%s"/>`, i, strings.Join(s.After, " , "), s.Depend)
		}
		c, faults := withServices(t, text)
		if rejected := strings.Contains(faults.Blocking().Error(), "after itself"); rejected != cyclic(written) || cyclic(c.Services) {
			t.Fatalf("seed %d: rejected is %v, and a cycle remains: %v\n%s", seed, rejected, cyclic(c.Services), text)
		}
	}
}
