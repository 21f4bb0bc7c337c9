package reason

import (
	"slices"
	"strings"
)

// These are the codes that Summary treats specially.
var (
	And             = Define("and", "{0}; {1}")
	OperationFailed = Define("operation-failed", "{0} on {1} failed: {2}")
)

// maxLength limits a text in the replicated state or the history, in bytes.
const maxLength = 1000

// Shorten trims a text, cuts it to the length limit and removes invalid UTF-8.
func Shorten(text string) string {
	if text = strings.TrimSpace(text); len(text) > maxLength {
		text = text[:maxLength] + "..."
	}
	return strings.ToValidUTF8(text, "")
}

// Summary formats reasons that were joined with And. An operation that failed with the same error
// on several nodes in a row appears once. The length limit applies to each reason separately.
func (r Reason) Summary() string {
	var merged []Reason
	for _, part := range r.Parts() {
		if last := len(merged) - 1; last >= 0 && sameFailure(merged[last], part) {
			nodes := Literal(merged[last].Args[1].String() + ", " + part.Args[1].String())
			merged[last].Args = []Reason{part.Args[0], nodes, part.Args[2]}
		} else {
			merged = append(merged, part)
		}
	}
	texts := make([]string, len(merged))
	for i, part := range merged {
		texts[i] = Shorten(part.String())
	}
	return strings.Join(texts, "; ")
}

// Parts returns the reasons that were joined with And.
func (r Reason) Parts() []Reason {
	if r.Code == And && len(r.Args) == 2 {
		return slices.Concat(r.Args[0].Parts(), r.Args[1].Parts())
	}
	return []Reason{r}
}

// isFailure reports whether r is an OperationFailed with its three arguments: an operation, a node and an
// error.
func (r Reason) isFailure() bool { return r.Code == OperationFailed && len(r.Args) == 3 }

func sameFailure(a, b Reason) bool {
	return a.isFailure() && b.isFailure() && a.Args[0].String() == b.Args[0].String() && a.Args[2].String() == b.Args[2].String()
}
