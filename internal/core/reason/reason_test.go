package reason

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf8"
)

var (
	seenOn = Define("seen-on", "the service was detected on {0}")
	frozen = Define("frozen", "the service is frozen")
)

// The encoding holds no wording, and arguments are never expanded.
func TestEncoding(t *testing.T) {
	data, err := json.Marshal(Combine(And, New(seenOn, "{1}%s"), New(frozen)))
	const stored = `{"Code":"and","Args":[{"Code":"seen-on","Args":["{1}%s"]},{"Code":"frozen"}]}`
	if err != nil || string(data) != stored {
		t.Errorf("the state stores %s, %v; want %s", data, err, stored)
	}
	const want = "the service was detected on {1}%s; the service is frozen"
	var got Reason
	if err := json.Unmarshal(data, &got); err != nil || got.String() != want {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

func TestCodeOfALaterRelease(t *testing.T) {
	if got := New("not-defined", 1).String(); got != "not-defined" {
		t.Errorf("String() = %q; want the code", got)
	}
}

func TestSummaryMergesRepeatedFailures(t *testing.T) {
	var why Reason
	for _, f := range [][2]string{{"n2", "no disk"}, {"n3", "no disk"}, {"n1", "no bridge"}} {
		why = Combine(And, why, New(OperationFailed, "starting", f[0], f[1]))
	}
	before := why.String()
	if got, want := why.Summary(), "starting on n2, n3 failed: no disk; starting on n1 failed: no bridge"; got != want {
		t.Errorf("Summary() = %q; want %q", got, want)
	}
	if why.String() != before {
		t.Error("Summary changed the replicated state")
	}
}

func TestShortenSplitsNoCharacter(t *testing.T) {
	got := Shorten("x" + strings.Repeat("ü", maxLength))
	if !utf8.ValidString(got) || len(got) > maxLength+len("...") {
		t.Errorf("Shorten returns %d bytes, valid UTF-8: %t", len(got), utf8.ValidString(got))
	}
}
