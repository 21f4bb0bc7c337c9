package storage

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestFileIdentityNeedsABirthTime(t *testing.T) {
	st := unix.Statx_t{Mask: unix.STATX_INO, Ino: 12, Btime: unix.StatxTimestamp{Sec: 3, Nsec: 4}}
	if got := FileIdentity(st); got != "" {
		t.Errorf("without a birth time: %q", got)
	}
	if st.Mask |= unix.STATX_BTIME; FileIdentity(st) != "12 3.000000004" {
		t.Errorf("with one: %q", FileIdentity(st))
	}
}
