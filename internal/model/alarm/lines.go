package alarm

import (
	"cmp"
	"slices"
	"strings"
	"unicode/utf8"
)

// Line is one sentence for a person. Its Command follows the text, and is never broken.
type Line struct{ Text, Command string }

// shortHeadline is the length up to which a headline keeps its cause. With the severity, that fits 80 columns.
const shortHeadline = 68

// Lines returns the headline and the facts of an alarm. There is always a headline.
func (a Alarm) Lines() []Line {
	if a.lines != nil {
		return a.lines
	}
	return Sentences(cmp.Or(strings.TrimSpace(a.Text), string(a.Code), "unknown"))
}

// Advice returns the lines that follow Lines, and say what to do.
func (a Alarm) Advice() (lines []Line) {
	if !a.advised {
		for _, text := range split(a.Action, ". ") {
			lines = append(lines, Line{Text: text + "."})
		}
	}
	if a.Command != "" {
		lines = append(lines, Line{Command: a.Command})
	}
	return lines
}

// Label returns the severity as it precedes a headline.
func (s Severity) Label() string { return capitalized(s.String()) + ": " }

// Sentences gives each clause of a one-line text its own line. The causes in an alarm come from many packages, from
// other programs and from other releases, so this is a rule of layout that drops no word.
func Sentences(text string) (lines []Line) {
	for _, clause := range split(text, "; ", ". ") {
		if outcome, cause, ok := strings.Cut(clause, ": "); ok && lines == nil && len(clause) > shortHeadline {
			lines = append(lines, sentence(outcome))
			clause = "Cause: " + cause
		}
		lines = append(lines, sentence(clause))
	}
	return lines
}

// openers get a capital letter at the start of a sentence. Any other word may be a name or a command.
var openers = strings.Fields(`a after an both cannot check cluster every fence guests heuristic if it its local maintenance migrations
	neither no on or otherwise repair run see shared start that the then there these they this to use volume`)

func sentence(clause string) Line {
	if first, _, _ := strings.Cut(clause, " "); slices.Contains(openers, first) {
		clause = capitalized(clause)
	}
	return Line{Text: clause + "."}
}

func capitalized(text string) string { return strings.ToUpper(text[:1]) + text[1:] }

// split cuts a text at the separators outside parentheses and quotation marks. The parts have no full stop.
func split(text string, separators ...string) (parts []string) {
	var words []string
	var depth int
	var quoted bool
	all := strings.Fields(text)
	for i, word := range all {
		depth = max(0, depth+strings.Count(word, "(")-strings.Count(word, ")"))
		quoted = quoted || strings.ContainsAny(word[:1], `'"`)
		quoted = quoted && !strings.ContainsAny(word[1:], `'"`)
		ends := slices.Contains(separators, word[len(word)-1:]+" ")
		if last := i == len(all)-1; !last && (!ends || quoted || depth > 0) {
			words = append(words, word)
			continue
		}
		if ends {
			word = word[:len(word)-1]
		}
		parts, words = append(parts, strings.Join(append(words, word), " ")), nil
	}
	return parts
}

// Format lays lines out for a terminal or a mail. The first follows the label, and the others are indented.
func Format(label string, lines []Line, width int) string {
	var b strings.Builder
	for _, line := range lines {
		words := strings.Fields(line.Text)
		if line.Text == "" {
			label += "# "
		}
		if line.Command != "" {
			words = append(words, line.Command)
		}
		row := label
		for i, word := range words {
			switch {
			case i == 0:
			case utf8.RuneCountInString(row+" "+word) > width:
				b.WriteString(row + "\n")
				row = "    "
			default:
				row += " "
			}
			row += word
		}
		b.WriteString(row + "\n")
		label = "  "
	}
	return b.String()
}

// Describe returns the whole alarm, wrapped to a width.
func (a Alarm) Describe(width int) string {
	return Format(a.Severity.Label(), slices.Concat(a.Lines(), a.Advice()), width)
}
