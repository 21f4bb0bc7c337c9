package scenario

import (
	"regexp"
	"slices"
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
	// incidentLine matches a service's incident up to the end of its kind, or a readiness problem up to the end of
	// its node.
	incidentLine = regexp.MustCompile(`^\w+:.+? (?:is \w+|failed to stop|is not ready on \S+): `)
	// riskLine matches a line of the protection report up to the end of its effect.
	riskLine = regexp.MustCompile(`^If \S+ fails, .+?: `)
	// rebootLine matches the state of a rolling reboot that has an incident.
	rebootLine = regexp.MustCompile(`^` + string(cluster.PlanStopped) + `: `)
	// explained lists the lines that end in an explanation. Each expression matches the part before it.
	explained = []*regexp.Regexp{resultLine, ratingLine, incidentLine, riskLine, rebootLine}
	// continuation matches a continuation line of an explanation, which is indented or begins with a service
	// name.
	continuation = regexp.MustCompile(`^( |\w+:\S+: )`)
)

// facts reduces a command's output to what scenario files can rely on across
// releases: actions, results, ratings, states, and the subject and kind of
// incidents and risks. It drops log lines and explanations, whose wording may
// change.
func facts(output string) string {
	var lines []string
	inProse := false
	for line := range strings.SplitSeq(strings.TrimSpace(output), "\n") {
		if inProse && continuation.MatchString(line) {
			continue
		}
		inProse = true
		i := slices.IndexFunc(explained, func(e *regexp.Regexp) bool { return e.MatchString(line) })
		switch {
		case strings.HasPrefix(line, "log on "):
		case i >= 0:
			lines = append(lines, strings.TrimSuffix(explained[i].FindString(line), ": "))
		default:
			lines, inProse = append(lines, line), false
		}
	}
	return strings.Join(lines, "\n")
}
