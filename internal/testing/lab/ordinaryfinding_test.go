package lab

import (
	"strings"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// Each of these sequences of ordinary work has once cost a guest, a disk or a medium.

func playFinding(t *testing.T, steps string) {
	playOrdinary(t, 1, strings.Split(steps, ","))
}

func TestOrdinarySlowRestore(t *testing.T) {
	prereq.Long(t)
	playFinding(t, "restore-dd@db,backup-reader@db")
}

func TestOrdinaryLocalDisk(t *testing.T) {
	prereq.Long(t)
	playFinding(t, "attach-local@web,restart@web,power-cut@web")
}

func TestOrdinaryUnpluggedDisk(t *testing.T) {
	prereq.Long(t)
	playFinding(t, "test-overlay@clone,guest-unplugs@clone,restart@clone")
}

func TestOrdinaryOpenTray(t *testing.T) {
	prereq.Long(t)
	playFinding(t, "guest-opens-tray@web,restart@web,eject-cd@web,restart@web")
}

func TestOrdinaryEjectedCD(t *testing.T) {
	prereq.Long(t)
	playFinding(t, "attach-live@web,eject-cd@web,migrate@web")
}

func TestOrdinaryFullShare(t *testing.T) {
	prereq.Long(t)
	playFinding(t, "share-full@web,migrate@clone,share-full@clone")
}
