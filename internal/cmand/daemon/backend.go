package daemon

import "fangnetz/internal/api/wire"

// The server reaches these interfaces by type assertion. It answers "unsupported" if a signature differs.
var (
	_ wire.Auditor        = (*Daemon)(nil)
	_ wire.Checker        = (*Daemon)(nil)
	_ wire.ConsoleBackend = (*Daemon)(nil)
	_ wire.GuestBackend   = (*Daemon)(nil)
	_ wire.HookLogReader  = (*Daemon)(nil)
	_ wire.Forecaster     = (*Daemon)(nil)
	_ wire.Inspector      = (*Daemon)(nil)
	_ wire.ManagerSwitch  = (*Daemon)(nil)
	_ wire.Notifier       = (*Daemon)(nil)
	_ wire.Rebooter       = (*Daemon)(nil)
	_ wire.Releaser       = (*Daemon)(nil)
	_ wire.ToolBackend    = (*Daemon)(nil)
	_ wire.VMBackend      = (*Daemon)(nil)
)
