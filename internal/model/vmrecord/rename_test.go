package vmrecord

import (
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

func TestRenamedVMInheritsNoUnwatchedRecord(t *testing.T) {
	k, host, _ := newKeeper(t, Record{})
	k.Conf, host.file, host.local.Exists = &conf.Config{}, fileWith(t, "a=/a #u"), false
	put(t, k.Store, cluster.RecordVersion{Term: 1, Generation: 1, Holder: 2, Modified: 1}, Record{UUID: "u", Definition: host.file.Text, Transient: true})
	renamed := conf.Service{Type: "vm", Name: "renamed", VM: &conf.VM{Path: "/"}}
	if r, err := k.Prepare(t.Context(), renamed, cluster.RecordVersion{}, ""); err != nil || r.UUID != "u" {
		t.Fatalf("Prepare = %v, %v; want the record of the former name", r, err)
	}
	k.Unwatched = map[string]string{service: "its holder is away"}
	if _, err := k.Prepare(t.Context(), renamed, cluster.RecordVersion{}, ""); err == nil || !strings.Contains(err.Error(), "its holder is away") {
		t.Errorf("Prepare: %v; want a refusal", err)
	}
}
