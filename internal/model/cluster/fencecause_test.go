package cluster

import "testing"

func TestFenceCause(t *testing.T) {
	const noise = "exit status 1: /usr/sbin/fence_x:5: DeprecationWarning: 'pipes' is deprecated\n  from pipes import quote\n"
	for output, want := range map[string]string{
		noise + "2026-01-01 10:00:00,1 ERROR: Connection timed out\n\n2026-01-01 10:00:00,2 ERROR: Please use '-h' for usage": "Connection timed out",
		noise + "ERROR:root:Unable to connect\n":                                        "Unable to connect",
		noise + "Traceback (most recent call last):\n  File \"x\"\nOSError: no route\n": "OSError: no route",
		"timed out after 2m0s": "timed out after 2m0s",
		"":                     "",
	} {
		if got := FenceCause(output); got != want {
			t.Errorf("%q: got %q, want %q", output, got, want)
		}
	}
}

func TestNoCauseAfterASuccess(t *testing.T) {
	f := Fencing{Tried: []Attempt{{Device: "bmc", Error: "timed out"}, {Device: "pdu"}}}
	if got := f.Cause(); got != "" {
		t.Errorf("Cause() = %q; want none", got)
	}
}
