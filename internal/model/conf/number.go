package conf

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
)

// atoi parses a number like the C library's atoi: optional white space, a sign and digits. Trailing text
// is ignored, and a text without digits yields 0. The result is clamped to the 32-bit range.
func atoi(s string) int { return int(strtol(s, 32)) }

// Atoi parses a number like atoi(3) on a platform with a 64-bit long: the value is clamped to 64 bits and
// then truncated to 32.
func Atoi(s string) int { return int(int32(strtol(s, 64))) }

// strtol returns the number at the start of s, clamped to a signed integer of the given size in bits.
func strtol(s string, bits int) int64 {
	s = strings.TrimLeft(s, " \t\n\v\f\r")
	end := 0
	for end < len(s) && (s[end] >= '0' && s[end] <= '9' || end == 0 && (s[0] == '+' || s[0] == '-')) {
		end++
	}
	n, _ := strconv.ParseInt(s[:end], 10, bits) // returns 0 without digits, and the nearest limit on overflow
	return n
}

// MaxVersion is the highest config_version that may become active. atoi clamps every larger version to
// MaxVersion+1, which no later update could exceed.
const MaxVersion = math.MaxInt32 - 1

// CheckVersion returns an error if a config_version is above MaxVersion.
func CheckVersion(text string) error {
	if atoi(text) > MaxVersion {
		return fmt.Errorf("config_version %q is too high to allow further updates: expected at most %d", text, MaxVersion)
	}
	return nil
}

// CheckRaise returns an error if incrementing a config_version would exceed MaxVersion.
func CheckRaise(old string) error {
	if atoi(old) >= MaxVersion {
		return fmt.Errorf("config_version %q cannot be raised: expected less than %d", old, MaxVersion)
	}
	return nil
}

var number = regexp.MustCompile(`^\s*[-+]?[0-9]+\s*$`)

// isNumber reports whether atoi reads all of s.
func isNumber(s string) bool { return number.MatchString(s) }
