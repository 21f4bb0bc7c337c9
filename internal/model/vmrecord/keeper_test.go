package vmrecord

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/domxml"
)

// stubHost reports one state and records what is removed.
type stubHost struct {
	Host
	local     Local
	file      XMLFile
	stopped   bool // the disks come from the base record
	undefined bool
	deleted   []*State
}

func (h *stubHost) ReadState(_ context.Context, _ conf.Service, base Record) (Local, error) {
	if h.stopped {
		h.local.Disks = base.Disks
	}
	return h.local, nil
}
func (h *stubHost) Locate(context.Context, conf.Service, string) (ImageStorage, error) {
	return ImageStorage{}, nil
}

func (h *stubHost) InstallState(context.Context, conf.Service, Record) error { return nil }

func (h *stubHost) DefinitionFile(context.Context, conf.Service) (XMLFile, error) { return h.file, nil }

func (h *stubHost) RemoveState(_ context.Context, _ conf.Service, states []*State) error {
	h.undefined, h.deleted = true, states
	return nil
}

func newKeeper(t *testing.T, local Record) (Keeper, *stubHost, conf.Service) {
	host := &stubHost{local: Local{Record: local, Exists: true}}
	k := Keeper{Host: host, Store: newStore(t), Legacy: func(*conf.Service) (string, int64) { return "", 0 }, Warn: func(string, ...any) {}}
	return k, host, conf.Service{Type: "vm", Name: strings.TrimPrefix(service, "vm:")}
}

func TestStartIsRefusedWithoutNewestRecord(t *testing.T) {
	k, _, svc := newKeeper(t, withTPM("d", "old"))
	put(t, k.Store, cluster.RecordVersion{Term: 1, Generation: 3}, withTPM("d", "old"))
	_, err := k.Prepare(t.Context(), svc, cluster.RecordVersion{Term: 1, Generation: 4}, "")
	if err == nil || !strings.Contains(err.Error(), k.Store.files.Path(service, Current)) {
		t.Errorf("Prepare: %v; want an error that names the file", err)
	}
}

func TestStartKeepsTheOnlyCopyOfATPM(t *testing.T) {
	k, _, svc := newKeeper(t, withTPM("d", "only here"))
	_, err := k.Prepare(t.Context(), svc, put(t, k.Store, cluster.RecordVersion{Term: 1, Generation: 1, Holder: 2}, withTPM("d", "other")), "")
	must(t, err)
	if c, err := Read(k.Store.files, service, "local-1"); err != nil || string(c.TPM.Files["state"]) != "only here" {
		t.Errorf("local-1: %v, %v", c, err)
	}
}

func TestLostTPMFileDoesNotReplaceTheRecord(t *testing.T) {
	k, _, svc := newKeeper(t, Record{UUID: "u", Definition: "d", TPM: &State{Path: "/tpm"}})
	v := put(t, k.Store, cluster.RecordVersion{Term: 1, Generation: 1, Holder: 1}, withTPM("d", "keys"))
	if change, _, err := k.Refresh(t.Context(), svc, cluster.RecordRole{Version: v, Holder: true}); change != nil || err != nil {
		t.Errorf("Refresh proposed %v, %v; want no change", change, err)
	}
}

func TestRestoreChecksNameAndDisks(t *testing.T) {
	ranOnCopy := []Disk{{Target: "vda", Source: "/copy"}}
	for definition, want := range map[string]string{
		"<domain><name>other</name></domain>":    `belongs to the VM "other"`,
		domainWith(t, "vda=/abandoned").String(): "last ran on /copy",
		domainWith(t, "vda=/copy").String():      "<nil>",
	} {
		if got := fmt.Sprint(checkRestorable("a", Record{Definition: definition, Disks: ranOnCopy})); !strings.Contains(got, want) {
			t.Errorf("%s: %s; want %s", definition, got, want)
		}
	}
}

func TestRestoreOntoThePresentDisks(t *testing.T) {
	saved := Record{UUID: "u", Definition: domainWith(t, "vda=/base vdb=/detached vdc=/same").String(), Metadata: Metadata{Snapshots: []Snapshot{{Name: "deleted"}}},
		TPM: &State{Path: "/tpm", Files: map[string][]byte{"state": []byte("saved")}}}
	present := Record{UUID: "u", Definition: domainWith(t, "vda=/overlay vdc=/same vdd=/attached").String(), Metadata: Metadata{Snapshots: []Snapshot{{Name: "new"}}},
		Disks: []Disk{{Target: "vda", Source: "/overlay", Backing: []string{"/base"}}}}
	k, _, svc := newKeeper(t, present)
	put(t, k.Store, cluster.RecordVersion{Term: 1, Generation: 1, Holder: 1}, saved)
	put(t, k.Store, cluster.RecordVersion{Term: 1, Generation: 2, Holder: 1}, present)
	payload, err := k.Restore(t.Context(), &svc, "definition-1", Forget{CopiedDisks: true})
	must(t, err)
	got, err := Decode(payload)
	must(t, err)
	if disks, want := domxml.DisksOf(got.Definition), domxml.DisksOf(present.Definition); !slices.Equal(disks, want) {
		t.Errorf("the disks are %v; want %v", disks, want)
	}
	if !slices.Equal(got.Snapshots, present.Snapshots) || !got.TPM.SameContent(saved.TPM) {
		t.Errorf("the snapshots are %v, and the TPM has %q; want the present ones, and the saved one", got.Snapshots, got.TPM.Files)
	}
}

func TestLeftoversOfAFencedNode(t *testing.T) {
	for identity, private := range map[string]bool{"own disk": true, "holder's directory": false} {
		local, newest := withTPM("d", "unreplicated"), withTPM("d", "after failover")
		local.TPM.Identity, newest.TPM.Identity = identity, "holder's directory"
		k, host, svc := newKeeper(t, local)
		host.local.Modified = 1 << 50 // its clock is ahead
		put(t, k.Store, cluster.RecordVersion{Term: 1, Generation: 1, Holder: 1}, withTPM("d", "replicated"))
		v := put(t, k.Store, cluster.RecordVersion{Term: 2, Generation: 2, Holder: 2}, newest)
		change, _, err := k.Refresh(t.Context(), svc, cluster.RecordRole{Version: v, Quiet: true, Editable: true})
		if change != nil || err != nil || !host.undefined {
			t.Errorf("%s: change %v, error %v, undefined %v", identity, change, err, host.undefined)
		}
		_, missing := Read(k.Store.files, service, "local-1")
		if saved, deleted := missing == nil, len(host.deleted) > 0; saved != private || deleted != private {
			t.Errorf("%s: saved %v, deleted %v; want both %v", identity, saved, deleted, private)
		}
	}
}

func TestMoveIsNoChange(t *testing.T) {
	for content, want := range map[string]bool{"keys": true, "new keys": false} {
		local := withTPM("d", content)
		local.TPM.Identity, local.TPM.Modified = "own disk", 7
		k, host, svc := newKeeper(t, local)
		host.local.Running = true
		v := put(t, k.Store, cluster.RecordVersion{Term: 1, Generation: 1, Holder: 2}, withTPM("d", "keys"))
		change, _, err := k.Refresh(t.Context(), svc, cluster.RecordRole{Version: v, SoleOwner: true})
		if err != nil || change == nil || change.OnlyMoved != want {
			t.Errorf("%s: %+v, %v; want OnlyMoved %v", content, change, err, want)
		}
	}
}

// Define spells a definition differently, as another version of libvirt does.
func (h *stubHost) Define(_ context.Context, _ conf.Service, definition string) error {
	h.local = Local{Record: withTPM(definition+" ", "tpm"), Exists: true, Modified: 100}
	return nil
}

func TestOfferedDefinition(t *testing.T) {
	k, host, svc := newKeeper(t, Record{})
	host.local.Exists = false
	role := cluster.RecordRole{Editable: true, Quiet: true, Offered: true}
	role.Version = put(t, k.Store, cluster.RecordVersion{Term: 1, Generation: 3, Holder: 2}, withTPM("d", "tpm"))
	refresh := func() *Change {
		change, _, err := k.Refresh(t.Context(), svc, role)
		must(t, err)
		return change
	}
	for range 2 {
		if refresh() != nil || host.local.Definition != "d " || host.undefined {
			t.Fatalf("libvirt has %+v; want the definition, and no new generation", host.local)
		}
	}
	host.local.Definition = "edited"
	if change := refresh(); change == nil || !change.Edit {
		t.Errorf("an edit proposes %+v", change)
	}
	host.local.Definition, role.Offered = "d ", false
	if refresh() != nil || !host.undefined {
		t.Error("the definition remains after the holder has returned")
	}
}
