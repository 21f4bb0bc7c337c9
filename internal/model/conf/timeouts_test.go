package conf

import (
	"fmt"
	"strings"
	"testing"

	"fangnetz/internal/model/timing"
)

func TestTimeoutFindings(t *testing.T) {
	for _, tt := range []struct {
		nodes          int
		settings, want string
	}{
		{3, ``, ""},
		{3, `<totem token="3000"/>`, ""},
		{3, `<totem token="20000"/>`, "not killed until 129 s after corosync hangs; lower the token or set inquorate_timeout to at least 76"},
		{3, `<totem token="20000"/><rm inquorate_timeout="76"/>`, ""},
		{3, `<rm inquorate_timeout="10"/>`, "inquorate_timeout 10 is too short for token 10000 and consensus 12000"},
		{3, `<totem consensus="90000"/>`, "inquorate_timeout 60 is too short for token 10000 and consensus 90000"},
		{3, `<totem consensus="4800"/>`, "consensus 4800 is shorter than token 10000"},
		{2, `<totem token="20000" consensus="4800"/><rm inquorate_timeout="10"/>`, ""},
	} {
		nodes := ""
		for i := 1; i <= tt.nodes; i++ {
			nodes += fmt.Sprintf(`<clusternode name="n%d" nodeid="%d"/>`, i, i)
		}
		d, err := Parse("c", []byte(`<cluster name="c" config_version="1">`+tt.settings+`<clusternodes>`+nodes+`</clusternodes></cluster>`))
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, f := range d.Advice() {
			if f.Severity == Warning {
				got += f.String()
			}
		}
		if !strings.Contains(got, tt.want) || tt.want == "" && got != "" {
			t.Errorf("%d nodes, %s: got %q; want %q", tt.nodes, tt.settings, got, tt.want)
		}
	}
}

// The default lease of a quorum disk outlasts a path failover. It must not change a timeout on which other
// nodes rely, because release 0.4 derives those from the same file.
func TestDefaultDiskLease(t *testing.T) {
	for _, token := range []int{1, 3, 10, 20, 60} {
		for _, third := range []string{"", `<clusternode name="c" nodeid="3"/>`} {
			read := func(cman string) *Config {
				d, err := Parse("c", fmt.Appendf(nil, `<cluster name="c" config_version="1"><cman %s/><totem token="%d000"/><quorumd label="q"/>
<clusternodes><clusternode name="a" nodeid="1"/><clusternode name="b" nodeid="2"/>%s</clusternodes></cluster>`, cman, token, third))
				if err != nil {
					t.Fatal(err)
				}
				c, _ := d.Config()
				return c
			}
			c, short := read(""), read(fmt.Sprintf(`quorum_dev_poll="%d000"`, token))
			q, got, want := c.QuorumDisk, timing.Derive(c.Timing()), timing.Derive(short.Timing())
			if wait := max(c.DiskStall(), c.Device().SyncTimeout); wait != q.Lease || q.Lease-q.SyncTimeout/4 <= pathFailover {
				t.Errorf("token %d s: the lease is %v, and a membership waits %v", token, q.Lease, wait)
			}
			if want.StopServices = got.StopServices; got != want {
				t.Errorf("token %d s: the timeouts are %+v; want %+v", token, got, want)
			}
			if short.QuorumDisk.Lease != short.Totem.Token || short.DiskStall() != 0 {
				t.Errorf("token %d s: quorum_dev_poll does not limit the lease: %+v", token, short.QuorumDisk)
			}
		}
	}
}
