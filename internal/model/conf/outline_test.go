package conf

import (
	"strings"
	"testing"
)

// TestOutline checks that the outline has no secrets and is itself a usable configuration.
func TestOutline(t *testing.T) {
	for _, device := range []string{`<quorumd device="/dev/q" votes="1"><heuristic program="check SECRET"/></quorumd>`, `<arbiter host="q"/>`} {
		doc, err := Parse("c", []byte(`<cluster name="a" config_version="1"><!-- SECRET -->`+device+`<clusternodes>
<clusternode name="n1" nodeid="1"><fence><method name="m"><device name="d" domain="SECRET"/></method></fence></clusternode><clusternode name="n2" nodeid="2"/></clusternodes>
<fencedevices><fencedevice name="d" agent="fence_x" passwd="SECRET" address="SECRET"/></fencedevices>
<rm placement="memory"><events><event name="e">SECRET</event></events><vm name="v" status_program="SECRET" priority="3"/>
<service name="s"><netfs name="share" options="password=SECRET"/></service></rm></cluster>`))
		if err != nil {
			t.Fatal(err)
		}
		text, err := doc.Outline()
		if err != nil || strings.Contains(text, "SECRET") {
			t.Fatalf("%v\n%s", err, text)
		}
		if doc, err = Parse("outline", []byte(text)); err != nil {
			t.Fatal(err)
		}
		c, faults := doc.Config()
		if !c.Placement.ByMemory || c.Services[0].Priority != 3 || c.Device().Votes != 1 {
			t.Errorf("the outline has lost settings: %s", text)
		}
		for _, f := range faults {
			if f.Severity == Error {
				t.Error(f)
			}
		}
	}
}
