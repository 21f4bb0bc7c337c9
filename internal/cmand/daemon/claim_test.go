package daemon

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"syscall"
	"testing"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/core/epoch"
	"fangnetz/internal/core/local"
	"fangnetz/internal/core/replica"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/atomicfile"
)

const ofA, ofB = `<cluster name="a" config_version="7"/>`, `<cluster name="b" config_version="7"/>`

// keeper returns state files in temporary directories, and their log.
func keeper(t *testing.T) (*stateFiles, *bytes.Buffer) {
	var log bytes.Buffer
	o := Options{StateDir: t.TempDir(), RunDir: t.TempDir(), Self: local.Self{BootID: "boot 2"}, Log: slog.New(slog.NewTextHandler(&log, nil))}
	return &stateFiles{o: &o, recording: make(chan struct{}, 1)}, &log
}

// TestRecord reads back what is written, and claims nothing that it does not say.
func TestRecord(t *testing.T) {
	d, log := keeper(t)
	if r, _ := readClaim(*d.o); !reflect.DeepEqual(r, StoredClaim{Clean: true}) || log.Len() > 0 {
		t.Errorf("without a file: %+v, log %q", r, log)
	}
	if err := d.persistOnce(local.Persist{On: 1, Epochs: epoch.Epochs{Epoch: 42, Promised: 43}, Cluster: "a", Version: 7, Members: cluster.NodeIDs{1, 3}}); err != nil {
		t.Fatal(err)
	}
	want := StoredClaim{Cluster: "a", Epochs: epoch.Epochs{Epoch: 42, Promised: 43}, Version: 7, Members: cluster.NodeIDs{1, 3}, BootID: "boot 2"}
	r, _ := readClaim(*d.o)
	if !reflect.DeepEqual(r, want) {
		t.Errorf("read back as %+v, want %+v", r, want)
	}
	older, newer := strings.Replace(ofA, "7", "6", 1), strings.Replace(ofA, "7", "8", 1)
	for config, epochs := range map[string]epoch.Epochs{ofA: want.Epochs, newer: want.Epochs, older: {Promised: 43}, ofB: {}} {
		if e, why := r.Claim(replica.NewSmallCodec().Conf(config)); !reflect.DeepEqual(e, epochs) || (why != "") != (config == older) {
			t.Errorf("with %s it claims %+v (%s), want %+v", config, e, why, epochs)
		}
	}
	if err := d.persistOnce(local.Persist{On: 1, Epochs: epoch.Epochs{Epoch: 43, Promised: 43}, Cluster: "a", Version: 8}); err != nil {
		t.Fatal(err)
	}
	if r, _ = readClaim(*d.o); r.Epoch != 43 || r.Version != 7 {
		t.Errorf("established while version 8 is on its way: %+v", r)
	}
	if r.Unclean("boot 2") || !r.Unclean("boot 3") {
		t.Error("a power cut is taken for a restart, or the reverse")
	}
	d.left()
	if r, _ := readClaim(*d.o); r.Unclean("boot 3") || r.Epoch != 43 {
		t.Errorf("after it has left: %+v", r)
	}
	if err := os.WriteFile(claimFile(*d.o), []byte(`{"Epoch":4x`), 0o644); err != nil {
		t.Fatal(err)
	}
	if r, _ := readClaim(*d.o); r.Epoch != 0 || !strings.Contains(log.String(), "unknown whether") {
		t.Errorf("damaged: %+v, log %q", r, log)
	}
}

// TestRecordOnAFullDisk: a record that exists takes the next one, and one that says
// the same is not written.
func TestRecordOnAFullDisk(t *testing.T) {
	d, log := keeper(t)
	d.begun(t.Context())
	if info, err := os.Stat(claimFile(*d.o)); err != nil || info.Size() != claimSize {
		t.Fatalf("the record is %+v, %v", info, err)
	}
	d.o.Disk = atomicfile.Disk{
		Create: func(string, string) (*os.File, error) { return nil, syscall.ENOSPC },
		Sync:   func(*os.File) error { return nil },
	}
	if err := d.persistOnce(local.Persist{On: 1, Epochs: epoch.Epochs{Epoch: 43}, Cluster: "a", Members: cluster.NodeIDs{1}}); err != nil {
		t.Error(err)
	}
	if r, _ := readClaim(*d.o); r.Epoch != 43 || r.Clean {
		t.Errorf("read back as %+v", r)
	}
	if err := os.Remove(claimFile(*d.o)); err != nil {
		t.Fatal(err)
	}
	d.begun(t.Context())
	if log.Len() > 0 {
		t.Errorf("a record that says the same is written again: %q", log)
	}
	if err := d.persistOnce(local.Persist{On: 1, Epochs: epoch.Epochs{Epoch: 44}, Cluster: "a"}); err == nil || !strings.Contains(err.Error(), "no space") {
		t.Errorf("without a file and without room: %v", err)
	}
}

// TestEarlierRelease takes over what the release before kept in three files, once.
func TestEarlierRelease(t *testing.T) {
	for name, tt := range map[string]struct {
		durable, fleeting, unclean bool
	}{
		"it had left":         {},
		"cmand was restarted": {durable: true, fleeting: true},
		"power was cut":       {durable: true, unclean: true},
	} {
		t.Run(name, func(t *testing.T) {
			d, log := keeper(t)
			epoch, durable, fleeting := earlierFiles(*d.o)
			files := map[string]bool{epoch: true, durable: tt.durable, fleeting: tt.fleeting}
			for path, there := range files {
				if there {
					if err := os.WriteFile(path, []byte("00000000000000000042 a\n"), 0o644); err != nil {
						t.Fatal(err)
					}
				}
			}
			d.claim, d.recorded = readClaim(*d.o)
			if e, _ := d.claim.Claim(replica.NewSmallCodec().Conf(ofA)); e.Epoch != 42 || d.claim.Unclean("boot 2") != tt.unclean || log.Len() > 0 {
				t.Errorf("taken over as %+v, log %q", d.claim, log)
			}
			d.begun(t.Context())
			if r, _ := readClaim(*d.o); r.Epoch != 42 || r.Cluster != "a" || r.Clean || r.BootID != "boot 2" {
				t.Errorf("written as %+v", r)
			}
			for path := range files {
				if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
					t.Errorf("%s is still there: %v", filepath.Base(path), err)
				}
			}
		})
	}
}

// TestRoomOnAFullDisk: configurations that are kept make room for the one in force,
// the oldest first, and the latest never.
func TestRoomOnAFullDisk(t *testing.T) {
	d, log := keeper(t)
	d.o.Config = filepath.Join(t.TempDir(), "cluster.conf")
	history := configHistory{link: &link{log: d.o.Log}, o: d.o}
	for version := range 4 {
		if err := history.addConfig(fmt.Sprintf(`<cluster name="a" config_version="%d"/>`, version+1), wire.ConfigEntry{}); err != nil {
			t.Fatal(err)
		}
	}
	kept := func(version int) bool {
		_, err := os.Stat(configFile(d.o.StateDir, fileOf(version)))
		return err == nil
	}
	d.o.Disk.Create = func(dir, pattern string) (*os.File, error) {
		if kept(2) {
			return nil, &fs.PathError{Op: "open", Path: dir, Err: syscall.ENOSPC}
		}
		return os.CreateTemp(dir, pattern)
	}
	if err := d.persistOnce(local.Persist{On: 1, Config: ofA, Version: 7}); err != nil {
		t.Fatal(err)
	}
	if text, err := os.ReadFile(d.o.Config); err != nil || string(text) != ofA {
		t.Errorf("cluster.conf is %q, %v", text, err)
	}
	if kept(1) || kept(2) || !kept(3) || !kept(4) || strings.Count(log.String(), "removed an old configuration") != 2 {
		t.Errorf("kept: %v %v %v %v\n%s", kept(1), kept(2), kept(3), kept(4), log)
	}
	d.o.Disk.Create = func(string, string) (*os.File, error) { return nil, syscall.ENOSPC }
	if err := d.persistOnce(local.Persist{On: 1, Config: ofA, Version: 7}); !errors.Is(err, syscall.ENOSPC) || !kept(4) {
		t.Errorf("with no room at all: %v, the latest is kept: %v", err, kept(4))
	}
}
