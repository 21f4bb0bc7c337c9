package main

import (
	"io"
	"strings"
	"testing"

	"fangnetz/internal/model/alarm"
	"fangnetz/internal/testing/alarmtest"
)

// With ssh -t, both streams are one terminal, which a script reads. The caller of a test is no interactive shell either.
func TestScriptOnATerminalFindsAServiceOnce(t *testing.T) {
	f := alarmtest.With(alarm.ServiceDown)
	f.Status.Manager.Running = true
	alarmtest.Serve(t, f)
	down := alarm.List(f)[0].Service
	for _, tc := range []struct {
		line, name string
		matches    int
	}{{"clustat -s " + down, down, 1}, {"clustat", down, 1}, {"clustat -s vm:missing", "vm:missing", 0}} {
		master, slave := openPty(t, 80)
		go func() {
			run(strings.Fields(tc.line), slave, slave)
			slave.Close()
		}()
		text, _ := io.ReadAll(master) // ends with EIO
		if got := strings.Count(string(text), tc.name); got != tc.matches {
			t.Errorf("%s names %s %d times; want %d:\n%s", tc.line, tc.name, got, tc.matches, text)
		}
	}
}
