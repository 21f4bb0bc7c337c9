package app

import (
	"log/slog"
	"os"
	"time"

	"fangnetz/internal/host/watchdog"
)

// resetNode reboots this node, after a short delay that lets the reason reach the log, the quorum disk and the other nodes.
func resetNode(log *slog.Logger) {
	time.AfterFunc(flushTime/4, func() { _ = os.Stderr.Sync() })
	time.Sleep(flushTime)
	log.Error("cannot reset this node", "err", watchdog.Reboot())
}

func resetHost(log *slog.Logger) func(why string) {
	return func(why string) {
		log.Error("rebooting this node", "because", why)
		resetNode(log)
	}
}
