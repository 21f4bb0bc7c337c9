package conf

import (
	"fmt"
	"strings"
	"testing"
)

func TestBalanceAttributes(t *testing.T) {
	for _, c := range [][4]string{
		{``, ``, " 85 false", ""},
		{`balance="auto" balance_threshold="70"`, `balance="0"`, "auto 70 true", ""},
		{`balance="Advise"`, `balance="off"`, "advise 85 true", ""},
		{`balance="on"`, `balance="1"`, " 85 false", `balance "on" is ignored`},
		{`balance_threshold="0.8"`, ``, " 85 false", `balance_threshold "0.8" is ignored`},
		{`balance_threshold="100"`, ``, " 85 false", `balance_threshold "100" is ignored`},
	} {
		doc, err := Parse("cluster.conf", fmt.Appendf(nil, `<cluster name="c" config_version="1"><rm %s><vm name="a" %s/></rm></cluster>`, c[0], c[1]))
		if err != nil {
			t.Fatal(err)
		}
		config, faults := doc.Config()
		got, text := fmt.Sprintf("%s %d %t", config.Balance.Mode, config.Balance.Threshold(), config.Services[0].VM.NoBalance), fmt.Sprint(faults)
		if got != c[2] || !strings.Contains(text, c[3]) || strings.Contains(text, "balance") != (c[3] != "") {
			t.Errorf("%q: got %s, %s", c, got, text)
		}
	}
}

func TestUnthrottled(t *testing.T) {
	vm := VM{MigrateOptions: "--auto-converge --auto-converge-initial 40 --bandwidth 100 --auto-converge-increment=5 --unsafe"}
	if got := vm.Unthrottled(); !got.NoAutoConverge || got.MigrateOptions != "--bandwidth=100 --unsafe" || vm.NoAutoConverge {
		t.Errorf("got %+v from %+v", got, vm)
	}
}
