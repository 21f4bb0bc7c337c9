package watchdog

import (
	"path/filepath"
	"testing"
)

func TestKillIsTakenOnce(t *testing.T) {
	socket, name := filepath.Join(t.TempDir(), "watchdog.sock"), "a/b 100%"
	if err := noteKill(socket, name, killFormat); err != nil {
		t.Fatal(err)
	}
	if kills := TakeKills(socket); len(kills) != 1 || kills[0].VM != name || kills[0].At.IsZero() || kills[0].Lapsed {
		t.Errorf("kills = %v; want %q with its time", kills, name)
	}
	if kills := TakeKills(socket); len(kills) != 0 {
		t.Errorf("kills = %v in the second call", kills)
	}
}
