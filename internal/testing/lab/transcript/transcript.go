// Package transcript reads documents that show what is typed on hosts and what is
// printed there, so that tests can do the same.
package transcript

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
)

// Step is one command of a document and what it is shown to print.
type Step struct {
	Where   string // host1 to host3, both, all, you, power, manual, browser, page
	Command string // with the text that it reads (<<END), where it has one
	Want    []string
	Line    int // of the document, from 1, where the command begins
	end     int // the line after its output
}

var (
	prompt  = regexp.MustCompile(`^(host[123]|both|all|you|power|manual|browser|page)[#$] (.+)$`)
	heredoc = regexp.MustCompile(`<<'?(\w+)'?`)
)

// Parse returns the commands in the document's blocks that begin with a prompt,
// in order.
func Parse(text string) ([]Step, error) {
	var steps []Step
	lines := strings.Split(text, "\n")
	for i := 0; i < len(lines); i++ {
		if !strings.HasPrefix(lines[i], "```") {
			continue
		}
		other := lines[i] != "```" // in another language
		for i++; i < len(lines) && lines[i] != "```"; i++ {
			found := prompt.FindStringSubmatch(lines[i])
			switch {
			case other:
				continue
			case found == nil && len(steps) > 0 && steps[len(steps)-1].end == i:
				s := &steps[len(steps)-1]
				s.Want = append(s.Want, lines[i])
				s.end++
				continue
			case found == nil:
				continue // a block without commands
			}
			s := Step{Where: found[1], Command: found[2], Line: i + 1}
			if doc := heredoc.FindStringSubmatch(s.Command); doc != nil {
				last := slices.Index(lines[i:], doc[1])
				if last < 0 {
					return nil, fmt.Errorf("line %d: no line %s ends the text", s.Line, doc[1])
				}
				s.Command = strings.Join(append([]string{s.Command}, lines[i+1:i+last+1]...), "\n")
				i += last
			}
			s.end = i + 1
			steps = append(steps, s)
		}
	}
	return steps, nil
}

// What differs from run to run: versions, numbers, dates, how long something took, and how wide a column is.
var (
	vary  = regexp.MustCompile(`\(\d[^ ]*\)|\b(Mon|Tue|Wed|Thu|Fri|Sat|Sun) \w{3}\b|[0-9a-f]{8}-[0-9a-f-]{27}|\b\d+(\.\d+s|m\d+s)?\b`)
	blank = regexp.MustCompile(`\s+|-{3,}`)
)

// loose removes what differs from a line. A line that is only a number is a count or an exit status, and stays.
func loose(line string) string {
	if line = strings.TrimSpace(line); strings.Trim(line, "0123456789") == "" {
		return line
	}
	return strings.TrimSpace(blank.ReplaceAllString(vary.ReplaceAllString(line, "0"), " "))
}

// Shows reports whether got is what the document shows for the step.
func (s Step) Shows(got []string) bool { return matches(s.Want, got) }

// matches reports whether got is what the document shows: the same lines but for
// numbers, dates and blanks; a line "..." stands for any lines, and " ..." at the end of a line for its rest.
func matches(want, got []string) bool {
	got = slices.DeleteFunc(slices.Clone(got), func(l string) bool { return loose(l) == "" })
	want = slices.DeleteFunc(slices.Clone(want), func(l string) bool { return loose(l) == "" })
	if len(want) == 0 {
		return len(got) == 0
	}
	if want[0] != "..." {
		return len(got) > 0 && sameLine(loose(want[0]), loose(got[0])) && matches(want[1:], got[1:])
	}
	for skip := range len(got) + 1 {
		if matches(want[1:], got[skip:]) {
			return true
		}
	}
	return false
}

func sameLine(want, got string) bool {
	beginning, cut := strings.CutSuffix(want, " ...")
	return want == got || cut && strings.HasPrefix(got, beginning)
}

// Rewrite puts the outputs of the steps, by their index, in the place of those
// that the document shows.
func Rewrite(name string, steps []Step, outputs map[int][]string) error {
	if len(outputs) == 0 {
		return nil
	}
	text, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	lines := strings.Split(string(text), "\n")
	for i, s := range slices.Backward(steps) {
		if out, ok := outputs[i]; ok {
			lines = slices.Replace(lines, s.end-len(s.Want), s.end, out...)
		}
	}
	return os.WriteFile(name, []byte(strings.Join(lines, "\n")), 0o644)
}
