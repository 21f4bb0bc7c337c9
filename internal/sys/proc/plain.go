package proc

import (
	"regexp"
	"strings"
)

// drawing matches terminal escape sequences, and all control characters except tab and newline.
var drawing = regexp.MustCompile(`(\x1b\[|\x{9b})[0-?]*[ -/]*[@-~]|\x1b[\]PX^_][^\x07\x1b\n]*(\x07|\x1b\\)?|\x1b[ -/]*[0-~]|[\x00-\x08\x0b-\x1f\x7f-\x{9f}]`)

// Plain returns the output of a program as text that is safe in a terminal, a log and a page.
func Plain(output string) string {
	return drawing.ReplaceAllString(strings.ToValidUTF8(output, "\uFFFD"), "")
}
