package cluster

import (
	"slices"
	"strings"
	"unicode"
)

// FenceCause extracts the cause of a failure from a fence agent's output. It returns the first logged
// error, or else the last line, which in a Python traceback is the exception.
func FenceCause(output string) string {
	if _, logged, ok := strings.Cut(output, "ERROR:"); ok {
		output, _, _ = strings.Cut(strings.TrimPrefix(strings.TrimSpace(logged), "root:"), "\n")
	}
	output = strings.TrimSpace(output)
	return output[strings.LastIndexByte(output, '\n')+1:]
}

// DeviceFailure returns "device: cause", with the cause taken from the fence agent's output.
func DeviceFailure(device, output string) string {
	cause := []rune(strings.TrimPrefix(FenceCause(output), "Failed: "))
	// Start the cause in lower case, unless its first word is an acronym.
	if len(cause) > 1 && unicode.IsLower(cause[1]) {
		cause[0] = unicode.ToLower(cause[0])
	}
	return device + ": " + string(cause)
}

// Cause describes the latest failure in one line, or is empty if no failure delays the fencing.
func (f Fencing) Cause() string {
	if f.Attempts == 0 && f.LastError == "" { // Tried can still list the methods that have failed before a success
		return ""
	}
	for _, a := range slices.Backward(f.Tried) {
		if a.Error != "" {
			return DeviceFailure(a.Device, a.Error)
		}
	}
	return FenceCause(f.LastError)
}
