package vmrecord

import (
	"testing"

	"fangnetz/internal/model/cluster"
)

// One definition, as release 0.9 has recorded it on libvirt 11.3, and as Host.ReadState returns it now.
const (
	verbatimQ35 = "<domain><devices><watchdog model='itco' action='reset'/></devices></domain>"
	portableQ35 = "<domain><devices></devices></domain>"
)

func TestStartFromVerbatimRecord(t *testing.T) {
	k, _, svc := newKeeper(t, withTPM(portableQ35, "keys"))
	k.Warn = func(text string, _ ...any) { t.Error(text) }
	r, err := k.Prepare(t.Context(), svc, put(t, k.Store, cluster.RecordVersion{Term: 1, Generation: 1, Holder: 2}, withTPM(verbatimQ35, "keys")), "")
	if err != nil || r.Definition != portableQ35 {
		t.Errorf("Prepare: %s, %v; want %s", r.Definition, err, portableQ35)
	}
}

// The time of the record must stay, or it would overrule an edit that waits on another node.
func TestHolderRespellsRecord(t *testing.T) {
	k, _, svc := newKeeper(t, withTPM(portableQ35, "keys"))
	v := put(t, k.Store, cluster.RecordVersion{Term: 1, Generation: 1, Holder: 1, Modified: 5}, withTPM(verbatimQ35, "keys"))
	change, _, err := k.Refresh(t.Context(), svc, cluster.RecordRole{Version: v, Holder: true})
	if err != nil || change == nil {
		t.Fatalf("Refresh proposed %v, %v; want a record that release 0.9 can use", change, err)
	}
	if change.Edit || !change.OnlyMoved || change.Modified != 5 {
		t.Errorf("Refresh proposed %+v; want no edit", change)
	}
}

func TestRespellingIsNoEdit(t *testing.T) {
	old := withTPM(verbatimQ35, "keys")
	for _, found := range []string{"the same definition", "a leftover", "an ignored edit", "a pending edit"} {
		k, host, svc := newKeeper(t, withTPM(portableQ35, "keys"))
		host.local.Modified = 9
		newest := withTPM("<domain/>", "keys")
		switch found {
		case "the same definition":
			newest = old
		case "a leftover":
			put(t, k.Store, cluster.RecordVersion{Term: 1, Generation: 1, Holder: 1}, old)
		case "an ignored edit":
			_, _, err := k.Store.keepLocal(service, Local{Record: old, Modified: 9})
			must(t, err)
		}
		v := put(t, k.Store, cluster.RecordVersion{Term: 2, Generation: 2, Holder: 2, Modified: 5}, newest)
		change, _, err := k.Refresh(t.Context(), svc, cluster.RecordRole{Version: v, Quiet: true, Editable: true})
		must(t, err)
		if edit := change != nil; edit != (found == "a pending edit") || host.undefined != (found == "a leftover") {
			t.Errorf("%s: edit %v, undefined %v", found, edit, host.undefined)
		}
	}
}
