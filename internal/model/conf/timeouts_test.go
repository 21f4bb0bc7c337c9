package conf

import (
	"fmt"
	"strings"
	"testing"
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
