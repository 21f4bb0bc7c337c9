package conf

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

func TestDurations(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		want := time.Duration(random.IntN(1e7)) * time.Second
		if text := want.String(); Duration(text) != want || Duration(strings.ToUpper(text)) != want || Time.Mismatch("t", text) != "" {
			t.Fatalf("Duration(%q) = %v", text, Duration(text))
		}
	}
	for text, want := range map[string]int{"-5": 5, "5x": 0, "1,200": 200, "1 200": 1200, "1 month": 60, "99999999999y1": math.MaxInt32} {
		if got := Seconds(text); got != want || Time.Mismatch("t", text) == "" {
			t.Errorf("Seconds(%q) = %d; want %d and a warning", text, got, want)
		}
	}
}

func TestImplicitNodeIDs(t *testing.T) {
	nodes := func(names ...string) *Document {
		return parse(t, `<cluster name="a" config_version="1"><clusternodes><clusternode name="`+strings.Join(names, `"/><clusternode name="`)+`"/></clusternodes></cluster>`)
	}
	c, faults := nodes("a", "b", "c").Config()
	if !faults.Pushable() || c.Runnable() != nil || c.NodeByName("c").ID != 3 {
		t.Fatalf("nodes %v, faults %v", c.Nodes, faults)
	}
	if faults := nodes("a", "b", "c", "d").NeedsFullStop(c); len(faults) > 0 {
		t.Errorf("appending a node: %v", faults)
	}
	if faults := nodes("a", "c").NeedsFullStop(c); !strings.Contains(faults.Blocking().Error(), "from nodeid 3 to 2") {
		t.Errorf("renumbering a node: %v", faults)
	}
}

func TestActionsOfAReferencedVM(t *testing.T) {
	d := parse(t, `<cluster><rm><resources><vm name="v"><action name="stop" timeout="1h"/></vm></resources><vm ref="v"/></rm></cluster>`)
	c, _ := d.Config()
	if got := c.Services[0].VM.StopTimeout; got != time.Hour {
		t.Errorf("the stop timeout is %v; want 1h", got)
	}
}

func TestLongDependencyCycle(t *testing.T) {
	services := []Service{{Type: "vm", Name: "outside", Depend: "vm:0"}}
	for i := range 1000 {
		services = append(services, Service{Type: "vm", Name: fmt.Sprint(i), Depend: fmt.Sprint("vm:", (i+1)%1000)})
	}
	if cycles := dependencyCycles(services); len(cycles) != 1000 || !strings.HasSuffix(cycles["vm:0"], "vm:7 > ... > vm:0") {
		t.Errorf("%d services in the cycle: %s", len(cycles), cycles["vm:0"])
	}
	if cycles := dependencyCycles(services[:1000]); len(cycles) > 0 {
		t.Errorf("a chain has %d services in cycles", len(cycles))
	}
}
