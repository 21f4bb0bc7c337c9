package daemon

import (
	"context"
	"log/slog"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/conf"
)

// priorityKey carries a message's syslog priority to the log handler; slog has only four levels.
type priorityKey struct{}

func (d *Daemon) note(ctx context.Context, a rgmanager.Note) {
	priority, _ := conf.ParsePriority(a.Level)
	level := slog.LevelInfo
	switch {
	case priority == conf.LogWarning:
		level = slog.LevelWarn
	case priority <= conf.LogErr:
		level = slog.LevelError
	}
	d.log.Log(context.WithValue(ctx, priorityKey{}, priority), level, a.Text)
}

// LogPriority returns the syslog priority of a log record. The records that trace the manager's events,
// actions and history entries count as debugging output.
func LogPriority(ctx context.Context, r slog.Record) conf.Priority {
	priority, given := ctx.Value(priorityKey{}).(conf.Priority)
	switch {
	case given:
		return priority
	case r.Level >= slog.LevelError:
		return conf.LogErr
	case r.Level >= slog.LevelWarn:
		return conf.LogWarning
	case r.Message == "event", r.Message == "action", r.Message == "history":
		return conf.LogDebug
	}
	return conf.LogInfo
}
