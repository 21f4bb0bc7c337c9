package vmrecord

import (
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

func own(generation uint64) cluster.RecordVersion {
	return cluster.RecordVersion{Term: 1, Generation: generation, Holder: 1, Modified: int64(generation)}
}

func restart(t *testing.T, k *Keeper) {
	t.Helper()
	var err error
	k.Store, err = Open(k.Store.files, 1)
	must(t, err)
}

// refreshAsHolder returns what the holder of generation v proposes.
func refreshAsHolder(t *testing.T, k Keeper, svc conf.Service, v cluster.RecordVersion) *Change {
	t.Helper()
	change, _, err := k.Refresh(t.Context(), svc, cluster.RecordRole{Version: v, Holder: true, Editable: true, Quiet: true})
	must(t, err)
	return change
}

func TestRestoredHolderProposesNothing(t *testing.T) {
	for name, newest := range map[string]Record{"a later state": withTPM("d", "new"), "an undone edit": withTPM("before", "old")} {
		for _, restarts := range []bool{false, true} {
			k, host, svc := newKeeper(t, withTPM("d", "old"))
			put(t, k.Store, own(1), withTPM("before", "old"))
			put(t, k.Store, own(2), host.local.Record)
			v := receive(t, k.Store, own(3), newest)
			if restarts {
				restart(t, &k)
			}
			host.local.Modified = 100 // the restore has not kept the files' times
			if change := refreshAsHolder(t, k, svc, v); change != nil || !host.undefined {
				t.Errorf("%s, restart %v: change %+v, undefined %v; want the old copy removed", name, restarts, change, host.undefined)
			}
		}
	}
}

func TestRestoredHolderRunsTheVMAgain(t *testing.T) {
	k, host, svc := newKeeper(t, withTPM("d", "new"))
	v := receive(t, k.Store, own(3), host.local.Record)
	host.local.Running = true
	if change := refreshAsHolder(t, k, svc, v); change != nil {
		t.Fatalf("an unchanged guest proposes %+v", change)
	}
	restart(t, &k)
	host.local = Local{Record: withTPM("d", "shut down"), Exists: true}
	if change := refreshAsHolder(t, k, svc, v); change == nil || change.Edit {
		t.Errorf("the guest's last write proposes %+v", change)
	}
}

func TestRestoredHolderEditsAfterAFailedStart(t *testing.T) {
	k, host, svc := newKeeper(t, withTPM("d", "new"))
	v := receive(t, k.Store, own(3), host.local.Record)
	must(t, k.NoteInstalled(svc, host.local.Record, v))
	if change := refreshAsHolder(t, k, svc, v); change != nil || host.undefined {
		t.Fatalf("change %+v, undefined %v; want the definition kept", change, host.undefined)
	}
	host.local.Definition = "corrected"
	if refreshAsHolder(t, k, svc, v) == nil {
		t.Error("the edit is ignored")
	}
}

func TestProposalOutlastsCmand(t *testing.T) {
	k, host, svc := newKeeper(t, withTPM("d", "second"))
	first := put(t, k.Store, own(1), withTPM("d", "first"))
	second := own(2)
	second.Modified = refreshAsHolder(t, k, svc, first).Modified
	restart(t, &k)
	second = receive(t, k.Store, second, host.local.Record)
	host.local.Record = withTPM("d", "third")
	if change := refreshAsHolder(t, k, svc, second); change == nil || host.undefined {
		t.Errorf("change %+v, undefined %v; want the third state", change, host.undefined)
	}
}

// Release 0.7 and a cluster backup leave the basis missing, or behind after a rollback.
func TestRecordWithoutABasis(t *testing.T) {
	for name, basis := range map[string]string{"missing": "", "behind": `{"Format":1,"Generations":[{"Hash":"0"}]}`, "damaged": `{"Format":2}`} {
		k, host, svc := newKeeper(t, withTPM("d", "written during the upgrade"))
		v := put(t, k.Store, own(5), withTPM("d", "recorded"))
		must(t, k.Store.files.Remove(service, basisFile))
		if basis != "" {
			must(t, k.Store.files.Write(service, basisFile, []byte(basis)))
		}
		var err error
		if k.Store, err = Open(k.Store.files, 1); (err != nil) != (name == "damaged") || err != nil && !strings.Contains(err.Error(), "basis:1: ") {
			t.Errorf("%s: %v", name, err)
		}
		if change := refreshAsHolder(t, k, svc, v); change == nil || host.undefined {
			t.Errorf("%s: change %+v, undefined %v; want libvirt's state", name, change, host.undefined)
		}
	}
}

func TestBasisKeepsTheStoredGeneration(t *testing.T) {
	s := newStore(t)
	v := put(t, s, own(1), withTPM("d", "stored"))
	for i := range 3 * basisLength {
		s.extendBasis(t.Context(), service, generation{Hash: strconv.Itoa(i)})
	}
	if !s.holds(service, v) || len(s.basis[service]) != basisLength {
		t.Errorf("the basis is %v; want %d generations, including %s", s.basis[service], basisLength, v.Hash)
	}
}

func TestHungDiskDoesNotStopAProposal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, _, svc := newKeeper(t, withTPM("d", "second"))
		v := put(t, k.Store, own(1), withTPM("d", "first"))
		k.Store.writing <- struct{}{}
		began := time.Now()
		if change := refreshAsHolder(t, k, svc, v); change == nil || time.Since(began) > basisTime {
			t.Errorf("after %v, the change is %+v", time.Since(began), change)
		}
	})
}
