package conf

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
)

// atoi reads a number as the C library's atoi does: white space, a sign and
// digits; what follows is dropped, no digits count as 0. Numbers beyond 32
// bits are held at the ends of that range.
func atoi(s string) int { return int(strtol(s, 32)) }

// Atoi reads a number as atoi(3) does on a machine whose long has 64 bits:
// held at the ends of 64 bits and cut to 32.
func Atoi(s string) int { return int(int32(strtol(s, 64))) }

// strtol is the number at the beginning of s, held at the ends of so many bits.
func strtol(s string, bits int) int64 {
	s = strings.TrimLeft(s, " \t\n\v\f\r")
	end := 0
	for end < len(s) && (s[end] >= '0' && s[end] <= '9' || end == 0 && (s[0] == '+' || s[0] == '-')) {
		end++
	}
	n, _ := strconv.ParseInt(s[:end], 10, bits) // 0 where there is none, an end where it is out of range
	return n
}

// MaxVersion is the highest config_version that may come into force. Versions are read
// by atoi: what lies beyond counts as the next one, above which there is none.
const MaxVersion = math.MaxInt32 - 1

// CheckVersion refuses a config_version after which there could be no update.
func CheckVersion(text string) error {
	if atoi(text) > MaxVersion {
		return fmt.Errorf("config_version %q is too high to allow further updates: expected at most %d", text, MaxVersion)
	}
	return nil
}

// CheckRaise refuses to add one to a config_version where CheckVersion would refuse the
// outcome.
func CheckRaise(old string) error {
	if atoi(old) >= MaxVersion {
		return fmt.Errorf("config_version %q cannot be raised: expected less than %d", old, MaxVersion)
	}
	return nil
}

var number = regexp.MustCompile(`^\s*[-+]?[0-9]+\s*$`)

// isNumber reports whether atoi reads all of s.
func isNumber(s string) bool { return number.MatchString(s) }
