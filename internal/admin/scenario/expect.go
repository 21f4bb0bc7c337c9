package scenario

import (
	"regexp"
	"strings"

	"fangnetz/internal/model/cluster"
)

var (
	// resultLine matches a reply or history line up to the end of its result and
	// owner. Two result texts contain a colon and must be tried first.
	resultLine = regexp.MustCompile(`^(?:reply to \S+|history: .+?): (?:` +
		regexp.QuoteMeta(cluster.FrozenService.String()) + `|` + regexp.QuoteMeta(cluster.ExclusiveConflict.String()) + `)?.*?(?:: |$)`)
	// ratingLine matches an output line of the scenario command `eligibility` up to the end of the node's rating.
	ratingLine = regexp.MustCompile(`^\S+ (?:illegal|good|better|best): `)
	// continuation matches a continuation line of an explanation, which is indented or begins with a service
	// name.
	continuation = regexp.MustCompile(`^( |\w+:\S+: )`)
)

// facts reduces a command's output to what scenario files can rely on across
// releases: actions, results, ratings and states. It drops log lines and
// explanations, whose wording may change.
func facts(output string) string {
	var lines []string
	inProse := false
	for line := range strings.SplitSeq(strings.TrimSpace(output), "\n") {
		if inProse && continuation.MatchString(line) {
			continue
		}
		inProse = true
		switch {
		case strings.HasPrefix(line, "log on "):
		case resultLine.MatchString(line):
			lines = append(lines, strings.TrimSuffix(resultLine.FindString(line), ": "))
		case ratingLine.MatchString(line):
			lines = append(lines, strings.TrimSuffix(ratingLine.FindString(line), ": "))
		default:
			lines, inProse = append(lines, line), false
		}
	}
	return strings.Join(lines, "\n")
}
