package conf

import (
	"fmt"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
)

func TestPlacementAttributes(t *testing.T) {
	for _, tt := range []struct {
		rm, vms      string
		host, usable cluster.MiB
		warning      string
	}{
		{"", "", 10000, 9000, ""},
		{"", "", 104096, 100000, ""},
		{`memory_reserve="0"`, "", 10000, 10000, ""},
		{`memory_reserve="20000"`, "", 10000, 0, ""},
		{`memory_reserve="2000" memory_overcommit="150"`, "", 10000, 12000, ""},
		{`memory_reserve="4G"`, "", 10000, 9000, `memory_reserve "4G" is ignored`},
		{`memory_overcommit="1.5"`, "", 10000, 9000, `memory_overcommit "1.5" is ignored`},
		{`placement="ram"`, "", 0, 0, `placement "ram" is ignored`},
		{"", `<vm name="a" anti_affinity_strict="1"/>`, 0, 0, "has no effect without anti_affinity"},
		{"", `<vm name="a" anti_affinity="dns"/><vm name="b" anti_affinity="DNS"/>`, 0, 0, "only member"},
		{"", `<vm name="a" anti_affinity="dns"/><vm name="b" anti_affinity="dns" anti_affinity_strict="1"/>`, 0, 0, "2 services for 1 node"},
	} {
		d, err := Parse("c", fmt.Appendf(nil, `<cluster name="a" config_version="1"><clusternodes><clusternode name="n" nodeid="1"/></clusternodes><rm %s>%s</rm></cluster>`, tt.rm, tt.vms))
		if err != nil {
			t.Fatal(err)
		}
		c, faults := d.Config()
		if got := c.Placement.Usable(tt.host); got != tt.usable || !strings.Contains(fmt.Sprint([]Fault(faults)), tt.warning) {
			t.Errorf("%s%s: usable %d, faults %v; want %d, %q", tt.rm, tt.vms, got, faults, tt.usable, tt.warning)
		}
	}
}
