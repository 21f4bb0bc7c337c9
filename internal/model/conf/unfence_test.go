package conf

import (
	"fmt"
	"testing"
)

func TestImpliedUnfence(t *testing.T) {
	doc, err := Parse("cluster.conf", []byte(`<cluster name="c" config_version="1"><clusternodes>
<clusternode name="n1" nodeid="1"><fence><method name="1"><device name="san" key="a" delay="5" action="off"/><device name="pdu"/></method></fence></clusternode>
<clusternode name="n2" nodeid="2"><unfence><device name="san" key="b" action="on"/></unfence></clusternode>
<clusternode name="n3" nodeid="3"/></clusternodes><fencedevices>
<fencedevice name="san" agent="/sbin/fence_scsi"/><fencedevice name="unused" agent="fence_scsi"/><fencedevice name="pdu" agent="fence_apc"/></fencedevices></cluster>`))
	if err != nil {
		t.Fatal(err)
	}
	c, _ := doc.Config()
	for i, want := range []string{"[{san [{key a} {action on}]}]", "[{san [{key b} {action on}]}]", "[{san [{action on}]}]"} {
		if got := fmt.Sprint(c.Nodes[i].Unfence); got != want {
			t.Errorf("unfence of %s = %s; want %s", c.Nodes[i].Name, got, want)
		}
	}
}
