package main

import (
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/model/alarm"
	"fangnetz/internal/testing/alarmtest"
)

func TestTestNamesAStoppedDaemon(t *testing.T) {
	m := newMailbox(t)
	for i, pid := range []int{os.Getpid(), os.Getpid() + 1} {
		write(t, fmt.Sprintf("%s/%d/comm", m.d.procDir, pid), "cmannotifyd\n", 0o644)
		var stderr strings.Builder
		status := m.d.sendTest(t.Context(), io.Discard, &stderr)
		if named := strings.Contains(stderr.String(), "the daemon is not running"); status != 0 || named != (i == 0) {
			t.Errorf("with %d other processes, the test exits with %d and prints %q", i, status, stderr.String())
		}
	}
}

func TestFailedDeliveryIsRecorded(t *testing.T) {
	m := newMailbox(t)
	t.Setenv("NO_RELAY", "1")
	m.show(alarmtest.With(alarm.NodeOffline), time.Hour)
	if f, failed := m.d.results.Failure("mail"); !failed || f.Error != "exit status 1" {
		t.Errorf("after a failed delivery, Failure(mail) = %+v, %v; want exit status 1", f, failed)
	}
	t.Setenv("NO_RELAY", "")
	m.d.sendTest(t.Context(), io.Discard, io.Discard)
	if f, failed := m.d.results.Failure("mail"); failed {
		t.Errorf("after a successful test, Failure(mail) = %+v; want none", f)
	}
}
