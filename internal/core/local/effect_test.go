package local

import (
	"log/slog"
	"testing"
)

// The daemon converts a Level to a slog.Level by its number.
func TestLevelsAreThoseOfSlog(t *testing.T) {
	for level, want := range map[Level]slog.Level{LevelInfo: slog.LevelInfo, LevelWarn: slog.LevelWarn, LevelError: slog.LevelError} {
		if got := slog.Level(level); got != want {
			t.Errorf("level %d = %v; want %v", level, got, want)
		}
	}
}
