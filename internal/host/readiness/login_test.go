package readiness

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"fangnetz/internal/sys/ssh"
)

func TestLoginRemedy(t *testing.T) {
	for err, want := range map[error]bool{ssh.ErrKeyRejected: true, ssh.ErrNoKey: true, errors.New("timed out"): false, errors.New("connection refused"): false} {
		if got := LoginRemedy("a", fmt.Errorf("ssh: %w", err)); strings.Contains(got, "ssh-copy-id") != want {
			t.Errorf("%v: %s", err, got)
		}
	}
}
