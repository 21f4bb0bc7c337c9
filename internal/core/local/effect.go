package local

import (
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// Effect is something that the daemon is to do for its core: one of these, a *Task
// to be begun, an rgmanager.Reply, a Note or a History.
type Effect any

type (
	// Send multicasts Data.
	Send struct {
		Data  []byte
		event bool // for the managers
	}
	// Applied is an event that the manager has seen.
	Applied struct{ Event rgmanager.Event }
	// ConfigActivated tells of the configuration that is in force from now on.
	ConfigActivated struct {
		Conf     *conf.Config
		Expected int // votes, by cman_tool expected; 0: as Conf says
	}
	// Cancel is for a Task whose result is not wanted any more. It ends all the same.
	Cancel struct {
		Task *Task
		Why  error // for its outcome; nil: nobody reads that
	}
	// Progress says how far a migration has come.
	Progress struct{ Migration cluster.Migration }
	// Log is a line for the log.
	Log struct {
		Level Level
		Text  string
		Args  []any
	}
	// Exit ends the daemon: it has left (ErrLeft), or cannot continue. It is the last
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
