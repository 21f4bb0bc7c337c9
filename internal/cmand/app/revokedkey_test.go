package app

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"fangnetz/internal/cmand/daemon"
)

func TestRevocationCoversBothKeysAndSurvivesARestart(t *testing.T) {
	file := filepath.Join(t.TempDir(), "authkey")
	k := newRingKey(nil, file)
	if err := errors.Join(os.WriteFile(file, []byte("old"), keyMode), k.Store([]byte("pending")), k.Revoke(), k.Revoke()); err != nil {
		t.Fatal(err)
	}
	for key, want := range map[string]bool{"old": true, "pending": true, "new": false} {
		if got := newRingKey(nil, file).Revoked(daemon.KeySum([]byte(key))); got != want {
			t.Errorf("Revoked(%s) = %v; want %v", key, got, want)
		}
	}
}
