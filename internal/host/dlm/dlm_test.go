package dlm

import (
	"testing"

	"fangnetz/internal/model/cluster"
)

func TestGroupTable(t *testing.T) {
	const list = `dlm lockspaces
name          lvm_global
id            0x12aabd2d
flags         0x00000004 kern_stop
change        member 2 joined 1 remove 0 failed 0 seq 2,2
members       1 2
new change    member 1 joined 0 remove 1 failed 1 seq 3,3
new status    wait fencing
new members   1
`
	want := "type             level name        id       state       \n" +
		"fence            0     default     00010001 none        \n[1]\n" +
		"dlm              1     lvm_global  12aabd2d FAIL_ALL_STOPPED\n[1 2]\n"
	if got := GroupTable(cluster.FenceDomain{Members: cluster.NodeIDs{1}}, list); got != want {
		t.Errorf("got:\n%swant:\n%s", got, want)
	}
}
