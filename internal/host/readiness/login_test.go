package readiness

import (
	"errors"
	"strings"
	"testing"
)

func TestLoginRemedy(t *testing.T) {
	for text, want := range map[string]bool{"authentication failed for root": true, "no usable private key": true, "timed out": false, "connection refused": false} {
		if got := LoginRemedy("a", errors.New(text)); strings.Contains(got, "ssh-copy-id") != want {
			t.Errorf("%s: %s", text, got)
		}
	}
}
