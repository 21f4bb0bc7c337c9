package conf

import (
	"fmt"
	"strings"
	"testing"
)

// Equal lets cmp compare configurations, although netip.Prefix has unexported fields.
func (p MemoryPath) Equal(other MemoryPath) bool { return p == other }

func TestMemoryPath(t *testing.T) {
	const network = `migration_network="10.0.5.7/24" `
	for _, c := range []struct{ rm, vm, want, warning string }{
		{"", "", "ssh ", ""},
		{network, "", "ssh ", ""},
		{network + `migration_transport="tcp"`, "", "tcp 10.0.5.0/24", ""},
		{network + `migration_transport="tcp"`, `migration_transport="tls"`, "tls 10.0.5.0/24", ""},
		{network + `migration_transport="tcp"`, `tunnelled="yes"`, "ssh ", ""},
		{network + `migration_transport="tcp"`, `migration_transport="tsl"`, "ssh ", `"tsl" is treated as ssh`},
		{`migration_transport="tcp"`, "", "ssh ", "no valid migration_network"},
		{`migration_network="0.0.0.0/0" migration_transport="tcp"`, "", "ssh ", `"0.0.0.0/0" is ignored`},
	} {
		d, err := Parse("cluster.conf", fmt.Appendf(nil, `<cluster name="c" config_version="1"><clusternodes><clusternode name="n" nodeid="1"/></clusternodes><rm %s><vm name="a" %s/></rm></cluster>`, c.rm, c.vm))
		if err != nil {
			t.Fatal(err)
		}
		config, faults := d.Config()
		p := config.Services[0].VM.Memory
		if got := p.Transport() + " " + p.networkText(); got != c.want || !strings.Contains(fmt.Sprintf("%+v", []Fault(faults)), c.warning) {
			t.Errorf("<rm %s><vm %s> = %q, %v; want %q, %q", c.rm, c.vm, got, faults, c.want, c.warning)
		}
	}
}
