package wiretest

import (
	"io"
	"os"
	"strings"
	"testing"
)

// FullDisk runs command lines with /dev/full as their standard output. Each of `printing` must fail and name the
// cause, and each of `changing` must succeed.
func FullDisk(t *testing.T, run func(args []string, stdout, stderr io.Writer) int, printing []string, changing ...string) {
	t.Helper()
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer full.Close()
	for _, line := range printing {
		var stderr strings.Builder
		if status := run(strings.Fields(line), full, &stderr); status == 0 || !strings.Contains(stderr.String(), "no space left on device") {
			t.Errorf("%s >/dev/full: exit status %d, %q; want a failure with its cause", line, status, &stderr)
		}
	}
	for _, line := range changing {
		var stderr strings.Builder
		if status := run(strings.Fields(line), full, &stderr); status != 0 {
			t.Errorf("%s >/dev/full: exit status %d, %q; want 0", line, status, &stderr)
		}
	}
}
