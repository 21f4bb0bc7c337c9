package main

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// What cmand writes during an edit stays.
func TestFileChangedDuringAnEdit(t *testing.T) {
	t.Chdir(t.TempDir())
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile("c", []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(two)
	newer := strings.Replace(two, `config_version="1"`, `config_version="3"`, 1)
	var stderr bytes.Buffer
	exit := (&command{stderr: &stderr}).edit(options{ctx: t.Context(), config: "c", output: "c"}, func(conf.Element, options) error {
		write(newer)
		return nil
	})
	if text, err := os.ReadFile("c"); exit != 1 || err != nil || string(text) != newer {
		t.Errorf("exit status %d, %q, %v:\n%s", exit, &stderr, err, text)
	}
}

// Edits of one file at the same time are all in it.
func TestSimultaneousEdits(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("c", []byte(two), 0o600); err != nil {
		t.Fatal(err)
	}
	const edits = 20
	var wg sync.WaitGroup
	for i := range edits {
		wg.Go(func() {
			if got := play(&command{compat: compatOf(cluster.Release318)}, "addvm", "-c", "c", fmt.Sprint("m", i)); got.exit != 0 {
				t.Errorf("%+v", got)
			}
		})
	}
	wg.Wait()
	text, err := os.ReadFile("c")
	if err != nil || strings.Count(string(text), `<vm name="m`) != edits || !strings.Contains(string(text), `config_version="21"`) {
		t.Errorf("after %d edits, %v:\n%s", edits, err, text)
	}
}
