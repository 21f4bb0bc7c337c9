package conf

import (
	"strings"
	"testing"
)

func TestSpans(t *testing.T) {
	const text = `<?xml version="1.0"?><a x = 'b">' y="\xe4"><!-- <c z="1"/> --><![CDATA[<!-- -->]]> t="2" <d k=""/></a>`
	var got []string
	for _, s := range Spans(text) {
		got = append(got, s.Element+"."+s.Key+" "+text[s.From:s.To])
	}
	if want := `a.x 'b">'|a.y "\xe4"|. <!-- <c z="1"/> -->|d.k ""`; strings.Join(got, "|") != want {
		t.Errorf("Spans = %q; want %s", got, want)
	}
}

func TestMissingQuoteIsReportedOnlyOnItsLine(t *testing.T) {
	const text = `<cluster name="a" config_version="1">
<clusternodes><clusternode name="n" nodeid="1"><fence><method name="m"><device name="bmc"/></method></fence></clusternode></clusternodes>
<fencedevices><fencedevice name="bmc NEXT/></fencedevices></cluster>`
	for _, next := range []string{`agent="fence_x"`, `ip="192.0.2.1" agent="fence_x"`, `path="/x"`, `login=""`} {
		_, err := Parse("c", []byte(strings.Replace(text, "NEXT", next, 1)))
		if want := `c:3:28: value of attribute name has no closing quote: expected " before the next attribute`; err == nil || err.Error() != want {
			t.Errorf("before %s: %v; want %s", next, err, want)
		}
	}
}
