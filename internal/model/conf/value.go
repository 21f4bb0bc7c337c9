package conf

import (
	"fmt"
	"math"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// This file has the parsers for all value types. Cluster settings, resources and fence devices share them.

// Bool parses a boolean as the RHCS agents do. ok is false for any other word.
func Bool(s string) (value, ok bool) {
	switch strings.ToLower(s) {
	case "1", "yes", "on", "true":
		return true, true
	case "0", "no", "off", "false":
		return false, true
	}
	return false, false
}

// IsYes reports whether s turns on a setting that is off by default.
func IsYes(s string) bool {
	value, _ := Bool(s)
	return value
}

// IsNo reports whether s turns off a setting that is on by default.
func IsNo(s string) bool {
	value, ok := Bool(s)
	return ok && !value
}

// unitSeconds maps each duration unit to its length in seconds.
var unitSeconds = map[byte]int64{'s': 1, 'm': 60, 'h': 3600, 'd': 24 * 3600, 'w': 7 * 24 * 3600, 'y': 365 * 24 * 3600}

// Seconds parses a duration as rgmanager does: a sum of numbers with the units s, m, h, d, w and y, in upper
// or lower case. A final number without a unit is seconds. Spaces and minus signs are skipped, and any other
// character discards the number before it (docs/dev/rhcs/services.md, "Metadata").
func Seconds(s string) int {
	var sum, n int64
	for _, c := range []byte(s) {
		switch {
		case c >= '0' && c <= '9':
			n = min(10*n+int64(c-'0'), math.MaxInt32)
		case c != '-' && c != ' ':
			sum, n = min(sum+n*unitSeconds[c|0x20], math.MaxInt32), 0
		}
	}
	return int(min(sum+n, math.MaxInt32))
}

// Duration is Seconds as a time.Duration.
func Duration(s string) time.Duration { return time.Duration(Seconds(s)) * time.Second }

// plainDuration matches the durations that Seconds interprets as a person would expect. It excludes 1h30,
// which Seconds reads as one hour and 30 seconds.
var plainDuration = regexp.MustCompile(`(?i)^ *(\d+ *|(\d+ *([smhdwy]|(sec|second|min|minute|hr|hour|day|week|year)s?) *)+)$`)

// Address parses an IP address with an optional prefix length or IPv4 netmask. `bits` is the prefix length,
// or -1 if s has only an address.
func Address(s string) (ip netip.Addr, bits int, ok bool) {
	text, length, prefixed := strings.Cut(s, "/")
	ip, err := netip.ParseAddr(text)
	if err != nil || !prefixed {
		return ip, -1, err == nil
	}
	if mask, err := netip.ParseAddr(length); err == nil && ip.Is4() {
		ones, size := net.IPMask(mask.AsSlice()).Size()
		return ip, ones, size == ip.BitLen()
	}
	bits, err = strconv.Atoi(length)
	return ip, bits, err == nil && bits >= 0 && bits <= ip.BitLen()
}

// Option is a permitted value of a parameter in an agent's metadata.
type Option struct {
	Value string `xml:"value,attr"`
}

// KindOf returns the value type of a parameter in an agent's metadata, given its <content type> and the
// <option> elements of a select.
func KindOf(contentType string, options []Option) Kind {
	switch contentType {
	case "boolean":
		return YesNo
	case "integer", "second":
		return Number
	case "time":
		return Time
	case "path":
		return Path
	case "select":
		var words []string
		for _, o := range options {
			words = append(words, o.Value)
		}
		if len(words) > 1 {
			return Kind(strings.Join(words, "|"))
		}
	}
	return Text
}

// Mismatch explains why an attribute's value is not of kind k. It returns "" if the value fits or is empty.
// The explanation never includes a secret value.
func (k Kind) Mismatch(key, value string) string {
	_, isBool := Bool(value)
	isChoice := func(word string) bool { return strings.EqualFold(word, value) }
	var problem string
	switch choices := strings.Split(string(k), "|"); {
	case value == "":
		return ""
	case k == YesNo && !isBool:
		problem = "is not a boolean: expected 1, yes, on, true, 0, no, off or false"
	case (k == Number || k == Flag) && !isNumber(value):
		problem = "is not a number: expected an integer without a unit"
	case k == Time && !plainDuration.MatchString(value):
		problem = fmt.Sprintf("is read as %d seconds: expected whole numbers with the units s, m, h, d, w or y, such as 90s or 1h30m", Seconds(value))
	case k == Path && !strings.HasPrefix(value, "/"):
		problem = "is not an absolute path: expected a leading /"
	case k == Path && strings.ContainsAny(value, `$\`):
		problem = "is used literally: variables and backslashes are not interpreted"
	case len(choices) > 1 && !slices.ContainsFunc(choices, isChoice):
		problem = "is unknown: expected one of " + strings.Join(choices, ", ")
	default:
		return ""
	}
	if IsSecret(key) {
		value = Redacted
	}
	return fmt.Sprintf("%s %q %s", key, value, problem)
}
