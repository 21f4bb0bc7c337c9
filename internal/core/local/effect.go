package local

import (
	"fangnetz/internal/core/replica"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// Effect is something that the caller must do for Core. It is one of the types below, an Unreplicated, a LeaveRing,
// a Keep, a *Task to start, or an rgmanager.Reply, Note or History.
type Effect any

type (
	// Send multicasts Data.
	Send struct {
		Data    []byte
		event   bool             // Data is a manager event or an Unreplicated; both wait for pending state writes (Core.defers)
		relays  bool             // the event only passes VM records on, so it waits for at most bypassDelay
		message *replica.Message // from which Data was encoded; may be nil
	}
	// Applied reports an event that the manager has applied.
	Applied struct{ Event rgmanager.Event }
	// ConfigActivated reports a change of the active configuration or of the expected votes.
	ConfigActivated struct {
		Conf     *conf.Config
		Expected int // votes set by cman_tool expected; 0 means as in Conf
	}
	// Cancel asks the caller to abort a Task. The caller must still report its end to Core.Ended.
	Cancel struct {
		Task *Task
		Why  error // the cause, which appears in the task's result; nil if that result is not used
	}
	// Progress reports the progress of a migration.
	Progress struct{ Migration cluster.Migration }
	// Log is a line for the log.
	Log struct {
		Level Level
		Text  string
		Args  []any
	}
	// Exit stops the daemon, because it has left the cluster (ErrLeft) or cannot continue. It is the last
	// effect.
	Exit struct{ Err error }
)

// Level is the severity of a Log. The numbers are those of log/slog, which this package may not import.
type Level int

// The levels of a Log.
const (
	LevelInfo  Level = 0
	LevelWarn  Level = 4
	LevelError Level = 8
)
