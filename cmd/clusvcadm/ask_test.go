package main

import (
	"io"
	"strings"
	"testing"

	"fangnetz/internal/testing/wiretest"
)

func TestStopSaysThatItIsTemporary(t *testing.T) {
	wiretest.Serve(t, new(pair), true)
	for line, want := range map[string]bool{
		"--stop web": true, "-s vm:web": true, "--dry-run --stop web": true,
		"--shutdown web": false, "--stop off": false, "--stop vm:missing": false,
	} {
		master, slave := terminal(t)
		c := fixed()
		c.stdout, c.stderr = io.Discard, slave
		c.run(t.Context(), strings.Fields("clusvcadm "+line))
		slave.Close()
		got, _ := io.ReadAll(master) // ends with EIO
		if strings.Contains(string(got), "temporary") != want || strings.Contains(string(got), "clusvcadm --shutdown vm:web") != want {
			t.Errorf("clusvcadm %s says %q; want the hint: %v", line, got, want)
		}
	}
	if got := runAs(fixed(), "--stop", "web"); got != (result{"Local machine stopping vm:web...Success\n", "", 0}) {
		t.Errorf("in a pipe: %+v", got)
	}
}
