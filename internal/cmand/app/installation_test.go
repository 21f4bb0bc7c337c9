package app

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"fangnetz/internal/core/local"
)

func TestInstallationID(t *testing.T) {
	p := paths{stateDir: t.TempDir()}
	write := func(text string) func() error {
		return func() error { return os.WriteFile(installationFile(p), []byte(text), 0o644) }
	}
	keep := func() error { return nil }
	last := ""
	for _, step := range []struct {
		name     string
		before   func() error
		hardware string
		same     bool
	}{
		{"a blank directory", keep, "A", false},
		{"the same host", keep, "A", true},
		{"a UUID that cannot be read", keep, "", true},
		{"the same host after that", keep, "A", true},
		{"other hardware", keep, "B", false},
		{"that hardware again", keep, "B", true},
		{"a removed file", func() error { return os.Remove(installationFile(p)) }, "B", false},
		{"a damaged file", write(`{"Format":1,"ID":`), "B", false},
		{"its successor", keep, "B", true},
	} {
		if err := step.before(); err != nil {
			t.Fatal(err)
		}
		id, err := installationID(p, step.hardware)
		if err != nil || id == "" || (id == last) != step.same {
			t.Errorf("%s: installationID = %q, %v after %q; want the same ID: %v", step.name, id, err, last, step.same)
		}
		last = id
	}
}

func TestInstallationFormat(t *testing.T) {
	p := paths{stateDir: t.TempDir()}
	if err := os.WriteFile(installationFile(p), []byte(`{"Format":1,"ID":"stored","Hardware":"A"}`), 0o644); err != nil {
		t.Fatal(err)
	}
	if id, err := installationID(p, "A"); id != "stored" || err != nil {
		t.Errorf("installationID = %q, %v; want the stored ID", id, err)
	}
}

// An ID that is not on the disk would count as a replacement at each start.
func TestNoInstallationIDWithoutItsFile(t *testing.T) {
	unreadable := paths{stateDir: t.TempDir()}
	if err := os.Mkdir(installationFile(unreadable), 0o755); err != nil {
		t.Fatal(err)
	}
	for name, p := range map[string]paths{"unreadable": unreadable, "unwritable": {stateDir: t.TempDir() + "/missing"}} {
		if id, err := installationID(p, "A"); id != "" || err == nil {
			t.Errorf("%s: installationID = %q, %v; want an error", name, id, err)
		}
	}
}

func TestReplacedHostIsNotRestarted(t *testing.T) {
	p := paths{stateDir: "/state"}
	err := explainReplaced(p, fmt.Errorf("run: %w", local.ErrReplaced))
	if !errors.As(err, new(configError)) || !strings.Contains(err.Error(), "remove /state/installation.json") || strings.Contains(err.Error(), "key") {
		t.Errorf("explainReplaced = %#v; want a configError that names the file, and no key", err)
	}
	if err := explainReplaced(p, local.ErrLeft); err != local.ErrLeft {
		t.Errorf("explainReplaced(ErrLeft) = %v; want it unchanged", err)
	}
}
