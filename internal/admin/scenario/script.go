package scenario

import (
	"fmt"
	"strings"

	"fangnetz/internal/model/conf"
)

// dashes is the separator line that ends a command and its inline text, such as a cluster.conf. The lines
// that follow, up to an empty line, are the expected output. Expected output that contains empty lines has
// two separator lines before it and two after it.
const dashes = "----"

// Script executes a scenario, line by line.
type Script struct {
	World *World

	line           int
	begun          *Command // the command whose inline text is being read
	at             int      // line number of the latest command
	text           []string
	reading        part
	want           []string // expected output of the latest command
	printed        string   // actual output of the latest command
	isHelp         bool     // the output is help text, which is not compared
	outputOptional bool     // the last separator ended inline text, so the expected output is optional
}

// part identifies the section of a script that the next line belongs to.
type part int

const (
	commands  part = iota
	text           // a command's inline text, up to the separator
	firstWant      // the first line of expected output, after the separator
	want           // expected output, up to an empty line
	wideWant       // expected output, up to a pair of separators
	lastDash       // the second separator of that pair
)

// Feed processes the next line. It returns the command that was executed, if any, and its output. Errors
// begin with the line number.
func (s *Script) Feed(line string) (played *Command, out string, err error) {
	s.line++
	line = strings.TrimRight(line, "\r\n")
	switch s.reading {
	case text:
		if line != dashes {
			s.text = append(s.text, line)
			return nil, "", nil
		}
		c := s.begun
		s.reading, s.begun, s.outputOptional = firstWant, nil, true
		return s.play(*c)
	case firstWant, want:
		switch {
		case s.reading == firstWant && line == dashes:
			s.reading = wideWant
			return nil, "", nil
		case line == "" && s.reading == firstWant && s.outputOptional:
			s.reading = commands
			return nil, "", nil
		case line == "":
			s.reading = commands
			return nil, "", s.compare()
		}
		s.reading, s.want = want, append(s.want, line)
		return nil, "", nil
	case wideWant:
		if s.want = append(s.want, line); line == dashes {
			s.reading = lastDash
		}
		return nil, "", nil
	case lastDash:
		s.want = append(s.want, line)
		if s.reading = wideWant; line == dashes {
			s.reading, s.want = commands, s.want[:len(s.want)-2]
			return nil, "", s.compare()
		}
		return nil, "", nil
	}
	if line == dashes && s.at > 0 {
		s.reading, s.want, s.outputOptional = firstWant, nil, false
		return nil, "", nil
	}
	c, err := Parse(line)
	if err != nil {
		return nil, "", fmt.Errorf("line %d: %v", s.line, err)
	}
	if c.Verb == "" {
		return nil, "", nil
	}
	s.at, s.text = s.line, nil
	if TakesText(c) {
		s.reading, s.begun = text, &c
		return nil, "", nil
	}
	return s.play(c)
}

func (s *Script) play(c Command) (*Command, string, error) {
	out, err := s.World.Do(c, strings.Join(s.text, "\n"))
	if err != nil {
		if found := conf.Misleading(c.Verb + " " + strings.Join(c.Args, " ")); found != "" {
			err = fmt.Errorf("%v; the line contains %s", err, found)
		}
		return nil, "", fmt.Errorf("line %d: %v", s.at, err)
	}
	s.want, s.printed, s.isHelp = nil, out, c.Verb == "help"
	return &c, out, nil
}

// compare checks the latest command's output against the expected lines.
func (s *Script) compare() error {
	got, want := strings.TrimSpace(s.printed), strings.TrimSpace(strings.Join(s.want, "\n"))
	if !s.isHelp && facts(got) != facts(want) {
		return fmt.Errorf("line %d: unexpected output\n%s\nexpected\n%s", s.at, got, want)
	}
	return nil
}

// Idle reports whether the next line is a command.
func (s *Script) Idle() bool { return s.reading == commands }

// End finishes the script after its last line, and checks any remaining expected output.
func (s *Script) End() error {
	switch s.reading {
	case commands:
		return nil
	case firstWant:
		if s.outputOptional {
			s.reading = commands
			return nil
		}
	case text:
		return fmt.Errorf("line %d: the inline configuration must end with %s", s.at, dashes)
	}
	s.reading = commands
	return s.compare()
}
