package conf

import (
	"fmt"
	"strings"
	"testing"
)

func TestVotesOfAWitness(t *testing.T) {
	for _, c := range []struct {
		nodes    int
		attrs    string
		witness  bool
		majority int
		warning  string
	}{
		{2, "", true, 2, ""},
		{2, `votes="0"`, false, 2, "the witness of a pair has one vote"},
		{3, `votes="0"`, true, 2, ""},
		{5, `votes="0" independent="1"`, true, 3, ""},
		{3, "", false, 3, `set votes="0"`}, // as in release 0.12, the disk has two votes
		{3, `independent="1"`, false, 3, "independent is ignored"},
	} {
		text := `<cluster name="c" config_version="1"><quorumd device="/w" witness="1" ` + c.attrs + `/><clusternodes>`
		for id := 1; id <= c.nodes; id++ {
			text += fmt.Sprintf(`<clusternode name="n%d" nodeid="%[1]d"/>`, id)
		}
		doc, err := Parse("cluster.conf", []byte(text+"</clusternodes></cluster>"))
		if err != nil {
			t.Fatal(err)
		}
		got, faults := doc.Config()
		said := fmt.Sprint(faults)
		if got.HasWitness() != c.witness || got.Majority() != c.majority || !strings.Contains(said, c.warning) || c.warning == "" && strings.Contains(said, "ignored") {
			t.Errorf("%+v: witness %v, majority %d, faults %s", c, got.HasWitness(), got.Majority(), said)
		}
	}
}
