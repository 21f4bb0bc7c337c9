package rgmanager

import (
	"slices"
	"strings"
)

// summary formats a job's reasons. An operation that failed with the same error on several
// nodes in a row appears once. The length limit applies to each reason separately.
func (r reason) summary() string {
	var merged []reason
	for _, part := range r.parts() {
		if last := len(merged) - 1; last >= 0 && sameFailure(merged[last], part) {
			nodes := literal(merged[last].Args[1].String() + ", " + part.Args[1].String())
			merged[last].Args = []reason{part.Args[0], nodes, part.Args[2]}
		} else {
			merged = append(merged, part)
		}
	}
	texts := make([]string, len(merged))
	for i, part := range merged {
		texts[i] = shorten(part.String())
	}
	return strings.Join(texts, "; ")
}

// parts returns the reasons that addReason joined.
func (r reason) parts() []reason {
	if r.Code == whyAnd && len(r.Args) == 2 {
		return slices.Concat(r.Args[0].parts(), r.Args[1].parts())
	}
	return []reason{r}
}

// isFailure reports whether the arguments are an operation, a node and an error.
func (r reason) isFailure() bool { return r.Code == whyOperationFailed && len(r.Args) == 3 }

func sameFailure(a, b reason) bool {
	return a.isFailure() && b.isFailure() && a.Args[0].String() == b.Args[0].String() && a.Args[2].String() == b.Args[2].String()
}
