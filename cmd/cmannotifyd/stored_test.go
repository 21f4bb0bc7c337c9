package main

import (
	"path/filepath"
	"testing"

	"fangnetz/internal/model/alarm"
	"fangnetz/internal/testing/stored"
)

func TestFilesOfReleases(t *testing.T) {
	stored.Decodes[outbox](t, "messages.json")
	stored.EachWith(t, "messages.json", func(t *testing.T, dir string) {
		o, err := readOutbox(filepath.Join(dir, "messages.json"))
		if err != nil {
			t.Fatal(err)
		}
		stored.Keeps(t, stored.Read(t, dir, "messages.json"), o)
	})
	// The file has the number of a severity, and the key of an alarm.
	for number, want := range []alarm.Severity{alarm.Notice, alarm.Unknown, alarm.Warning, alarm.Critical} {
		if int(want) != number {
			t.Errorf("the severity %s has the number %d; release 0.8.0 stored %d", want, int(want), number)
		}
	}
	if got, want := alarm.Key("node_offline", "node2"), "node_offline node2"; got != want {
		t.Errorf("the key of an alarm is %q; release 0.8.0 stored %q", got, want)
	}
}
