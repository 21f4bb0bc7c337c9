package vmrecord

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/domxml"
)

// fileWith is domainWith as a file. A field "#u" sets the UUID, and "new" dates it after the record.
func fileWith(t *testing.T, fields string) XMLFile {
	fields, isNew := strings.CutSuffix(strings.TrimSpace(fields), "new")
	disks, uuid, _ := strings.Cut(fields, "#")
	domain := domainWith(t, disks)
	if uuid = strings.TrimSpace(uuid); uuid != "" {
		domain.SetUUID(uuid)
	}
	file := XMLFile{Text: domain.String()}
	if isNew {
		file.Modified = 1
	}
	return file
}

func TestFilesOfSeveralNodes(t *testing.T) {
	// A step is "node | its file | running disks". The last step is a start, and has the expected images.
	for name, steps := range map[string][]string{
		"block copy":                   {"1|a=/a #u|a=/a", "1|a=/b #u|a=/b", "2|a=/a #u|/b"},
		"old file defined again":       {"1|a=/a #u|a=/a", "1|a=/b #u|a=/b", "2|a=/a #u new|/b"},
		"diverged before the record":   {"1|a=/b #u|a=/b", "2|a=/a #u|/b"},
		"snapshot":                     {"1|a=/o #u|a=/o,/a", "2|a=/a #u new|/o"},
		"attached":                     {"1|a=/a b=/d #u|a=/a b=/d", "2|a=/a #u|/a /d"},
		"detached":                     {"1|a=/a b=/d #u|a=/a b=/d", "1|a=/a #u|a=/a", "2|a=/a b=/d #u|/a"},
		"restart on the old file":      {"1|a=/a c=/x #u|a=/a c=/x", "1|a=/b b=/d #u|a=/b b=/d", "2|a=/a c=/x #u|a=/b b=/d", "2|a=/a c=/x #u|/b /d"},
		"third node":                   {"1|a=/b b=/d #u|a=/b b=/d", "2|a=/a #u|a=/b b=/d", "3|a=/a #u|/b /d"},
		"back to the new file":         {"1|a=/b b=/d #u|a=/b b=/d", "2|a=/a #u|a=/b b=/d", "1|a=/b b=/d #u|/b /d"},
		"old file overwrites the new":  {"1|a=/a #u|a=/a", "1|a=/b #u|a=/b", "1|a=/a #u|a=/b", "1|a=/a #u|/b"},
		"edit of all files":            {"1|a=/a b=/d #u|a=/a b=/d", "1|a=/c #u|a=/a b=/d", "2|a=/c #u|/c"},
		"edit after the holder failed": {"1|a=/a #u|a=/a", "2|a=/c #u new|/c"},
		"edit back while stopped":      {"1|a=/a #u|a=/a", "1|a=/b #u|a=/b", "1|a=/a #u|", "2|a=/a #u|/b"},
		"no UUID":                      {"1|a=/a|a=/a", "1|a=/b|a=/b", "2|a=/a new|/b"},
		"no UUID, edit while running":  {"1|a=/a|a=/a b=/d", "1|a=/c|a=/a b=/d", "2|a=/c|/c /d"},
		"one UUID for each node":       {"1|a=/a #u|a=/a", "1|a=/b #u|a=/b", "2|a=/a #v|/b"},
		"another VM":                   {"1|a=/a #u|a=/a b=/d", "2|a=/n #v new|other"},
		"another VM without UUID":      {"1|a=/a|a=/a b=/d", "1|a=/n|", "2|a=/n|other"},
		"reinstalled on the same path": {"1|a=/a #u|a=/a b=/d", "1|a=/a #v|", "2|a=/a #v|other"},
	} {
		var c Copy
		for i, step := range steps {
			fields := strings.Split(step, "|")
			file := fileWith(t, fields[1])
			base, err := c.ForFile(file, cluster.NodeID(fields[0][0]-'0'))
			must(t, err)
			domain, err := domxml.Open(file.Text)
			must(t, err)
			if i == len(steps)-1 {
				if got := startedOn(t, base, domain); got != fields[2] {
					t.Errorf("%s: starts on %q; want %q", name, got, fields[2])
				}
				break
			}
			local := Local{Record: base, Running: fields[2] != ""}
			if local.Running {
				local.Record = Record{UUID: "u", Disks: RunningDisks(domainWith(t, fields[2]), domain, base.Disks)}
			}
			local.followFile(base)
			payload, err := local.Encode()
			must(t, err)
			c.Record, err = Decode(payload)
			must(t, err)
		}
	}
}

func startedOn(t *testing.T, r Record, domain *domxml.Document) string {
	if r.File.Other {
		return "other"
	}
	_, err := r.Apply(domain, func(image string) string { return image })
	must(t, err)
	edited, err := domxml.Parse(domain.String())
	must(t, err)
	var images []string
	for _, e := range edited.Disks {
		images = append(images, e.Image())
	}
	return strings.Join(images, " ")
}

func TestFileOfAReplacedVMIsRefused(t *testing.T) {
	c := Copy{Record: Record{UUID: "new", File: FileState{Node: 1, UUID: "new"}, Disks: []Disk{{Target: "a", Source: "/n"}}}}
	if _, err := c.ForFile(fileWith(t, "a=/a #old"), 2); err == nil || !strings.Contains(err.Error(), "describes another VM") {
		t.Errorf("ForFile: %v; want a refusal", err)
	}
}

func TestRecordOfRelease03StillApplies(t *testing.T) {
	r, err := Decode([]byte(`{"UUID":"u","Definition":"<domain/>","Transient":true,"Disks":[` +
		`{"Target":"a","Source":"/o","Backing":["/a"],"Outdated":"/a","XML":"<disk><source file='/o'/></disk>"},` +
		`{"Target":"b","Source":"/d","Hotplugged":true,"XML":"<disk><source file='/d'/></disk>"}]}`))
	must(t, err)
	for _, fields := range []string{"a=/a #u", "a=/a #v", "a=/a"} {
		file := fileWith(t, fields)
		adapted, err := Copy{Version: cluster.RecordVersion{Holder: 1}, Record: r}.ForFile(file, 2)
		must(t, err)
		if got := startedOn(t, adapted, domainWith(t, "a=/a")); got != "/o /d" {
			t.Errorf("%s: starts on %q; want /o /d", fields, got)
		}
	}
}

func variables(path, content string) *State {
	if content == "" {
		return &State{Path: path}
	}
	return &State{Path: path, Files: map[string][]byte{".": []byte(content)}}
}

// proposed returns the record that a refresh proposes.
func proposed(t *testing.T, k Keeper, svc conf.Service, role cluster.RecordRole) (Record, error) {
	t.Helper()
	change, _, err := k.Refresh(t.Context(), svc, role)
	if change == nil {
		t.Fatalf("Refresh proposed nothing: %v", err)
	}
	r, invalid := Decode(change.Payload)
	must(t, invalid)
	return r, err
}

func TestNewVariableStoreStartsEmpty(t *testing.T) {
	const definition = "<domain><title>%s</title><os><nvram template='%s'/></os></domain>"
	for _, holder := range []bool{true, false} {
		for _, tt := range []struct {
			path, template string
			kept           bool
		}{{"/old", "2M", true}, {"/new", "4M", false}, {"/new", "2M", false}, {"/old", "4M", false}} {
			k, host, svc := newKeeper(t, Record{UUID: "u", Definition: fmt.Sprintf(definition, "edited", tt.template), NVRAM: variables(tt.path, "")})
			host.local.Modified = 1
			v := put(t, k.Store, cluster.RecordVersion{Term: 1, Generation: 1, Holder: 1}, Record{UUID: "u", Definition: fmt.Sprintf(definition, "", "2M"), NVRAM: variables("/old", "keys")})
			if r, err := proposed(t, k, svc, cluster.RecordRole{Version: v, Holder: holder, Editable: true}); err != nil || r.NVRAM.Exists() != tt.kept {
				t.Errorf("holder %v, %+v: variables kept: %v, %v", holder, tt, r.NVRAM.Exists(), err)
			}
		}
	}
}

func TestNewVMInheritsNothing(t *testing.T) {
	old := Record{UUID: "u", Definition: "<domain/>", NVRAM: variables("/vars", "keys"), Metadata: Metadata{Checkpoints: []Snapshot{{Name: "monday"}}},
		Disks: RunningDisks(domainWith(t, "a=/o,/a b=/d"), domainWith(t, "a=/a"), nil)}
	first := cluster.RecordVersion{Term: 1, Generation: 1, Holder: 1}
	for image, guards := range map[string]int{"/n": 0, "/a": 1} { // /a is a backing file of the old VM
		k, host, svc := newKeeper(t, old)
		svc.VM, host.file, host.local.Exists = &conf.VM{Path: "/"}, fileWith(t, "a="+image+" #v"), false
		r, err := k.Prepare(t.Context(), svc, put(t, k.Store, first, old), "")
		if err != nil || r.UUID != "" || !r.Empty() || len(r.Disks) != guards || len(host.deleted) != 1 {
			t.Errorf("file on %s: UUID %q, %+v, %+v, %d files deleted, %v", image, r.UUID, r.Metadata, r.Disks, len(host.deleted), err)
		}

		k, host, svc = newKeeper(t, Record{UUID: "v", Definition: host.file.Text})
		host.stopped = true
		r, err = proposed(t, k, svc, cluster.RecordRole{Version: put(t, k.Store, first, old), Holder: true})
		if err != nil || len(r.Disks) != guards || guards > 0 && r.Disks[0].XML != "" {
			t.Errorf("definition on %s: %+v, %v", image, r.Disks, err)
		}
	}

	next := Record{UUID: "v", Definition: "new", NVRAM: variables("/vars", "")}
	k, host, svc := newKeeper(t, Record{UUID: "v", Definition: "new", NVRAM: old.NVRAM})
	put(t, k.Store, first, old)
	_, err := k.Prepare(t.Context(), svc, put(t, k.Store, cluster.RecordVersion{Term: 2, Generation: 2, Holder: 2}, next), "")
	if err != nil || len(host.deleted) != 1 {
		t.Errorf("the old VM's variables: %d files deleted, %v; want 1", len(host.deleted), err)
	}
}

func TestUnreadableVariablesDoNotStopTheRecord(t *testing.T) {
	k, host, svc := newKeeper(t, Record{UUID: "u", Definition: "edited", NVRAM: variables("/vars", "")})
	host.local.Unreadable = syscall.EIO
	v := put(t, k.Store, cluster.RecordVersion{Term: 1, Generation: 1, Holder: 1}, Record{UUID: "u", Definition: "d"})
	if _, _, err := k.Refresh(t.Context(), svc, cluster.RecordRole{Version: v, Holder: true}); !errors.Is(err, ErrUnrecordable) {
		t.Errorf("variables that were never read: %v; want ErrUnrecordable", err)
	}
	v = put(t, k.Store, cluster.RecordVersion{Term: 1, Generation: 2, Holder: 1}, Record{UUID: "u", Definition: "d", NVRAM: variables("/vars", "keys")})
	r, err := proposed(t, k, svc, cluster.RecordRole{Version: v, Holder: true})
	if !errors.Is(err, ErrIncomplete) || r.Definition != "edited" || !r.NVRAM.Exists() || !r.Unreadable {
		t.Errorf("definition %q, variables kept: %v, marked: %v, %v", r.Definition, r.NVRAM.Exists(), r.Unreadable, err)
	}
}

func TestDisablingDropsTemporaryDisksWithoutTheHolder(t *testing.T) {
	k, host, svc := newKeeper(t, Record{})
	host.local.Exists = false
	v := put(t, k.Store, cluster.RecordVersion{Term: 1, Generation: 1, Holder: 2}, Record{UUID: "u", Definition: "d",
		Disks: []Disk{{Source: "/a"}, {Source: "/local", Hotplugged: true}, {Source: "/d", Hotplugged: true, Defined: true}}})
	role := cluster.RecordRole{Version: v, Disabled: true, Editable: true}
	if change, watch, err := k.Refresh(t.Context(), svc, role); change != nil || watch == Never || err != nil {
		t.Errorf("with the holder: %v, watch %v, %v", change, watch, err)
	}
	role.HolderAbsent = true
	if r, err := proposed(t, k, svc, role); err != nil || len(r.Disks) != 2 || r.Disks[1].Source != "/d" {
		t.Errorf("without the holder: %+v, %v", r.Disks, err)
	}
}
