package lab

import (
	"strings"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// Each of these sequences of ordinary work has once cost a guest, a disk or a medium.

func playFinding(t *testing.T, steps string) {
	prereq.Long(t)
	playOrdinary(t, 1, strings.Split(steps, ","))
}

func TestOrdinarySlowRestore(t *testing.T) { playFinding(t, "restore-dd@db,backup-reader@db") }
func TestOrdinaryLocalDisk(t *testing.T) {
	playFinding(t, "attach-local@web,restart@web,power-cut@web")
}
func TestOrdinaryFullShare(t *testing.T) {
	playFinding(t, "share-full@web,migrate@clone,share-full@clone")
}
