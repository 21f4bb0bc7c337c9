package scenario

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"fangnetz/internal/model/cluster"
)

// args holds the arguments of a command, parsed according to its form.
//
// A form is the syntax of a command, such as `SERVICE [on NODE] [by domain]`. Uppercase words are
// placeholders, and "..." means one or more values. Options in brackets may be omitted, and follow the other
// arguments in any order.
type args struct {
	nodes    []cluster.NodeID
	services []string
	words    map[string]string         // by placeholder: STATE, OPERATION, FILE
	number   map[string]int            // by placeholder, such as SECONDS, or by the option's first word
	node     map[string]cluster.NodeID // by the option's first word: on, at
	given    map[string]bool           // the options that were given, by their full text in the form
	text     string                    // inline text below the command
}

// misfit is the error for arguments that do not match the command's form.
type misfit string

func (m misfit) Error() string { return string(m) }

var syntaxField = regexp.MustCompile(`\[[^\]]*\]|\S+`)

// parseArgs parses a command's arguments according to its form; see args. An error names the offending word.
func (w *World) parseArgs(syntax string, words []string) (*args, error) {
	a := &args{words: map[string]string{}, number: map[string]int{}, node: map[string]cluster.NodeID{}, given: map[string]bool{}}
	var options []string
	for _, field := range syntaxField.FindAllString(syntax, -1) {
		if field[0] == '[' {
			options = append(options, strings.Trim(field, "[]"))
			continue
		}
		kind, many := strings.CutSuffix(field, "...")
		for first := true; first || many && len(words) > 0; first = false {
			if len(words) == 0 {
				return nil, misfit(kind + " is missing")
			}
			if err := w.value(a, kind, kind, words[0]); err != nil {
				return nil, err
			}
			words = words[1:]
		}
	}
	for len(words) > 0 {
		n, err := w.option(a, options, words)
		if err != nil {
			return nil, err
		}
		words = words[n:]
	}
	return a, nil
}

// option parses the option at the start of words, and returns the number of words consumed.
func (w *World) option(a *args, options, words []string) (int, error) {
	unfit := error(misfit(fmt.Sprintf("%q is not expected here", words[0])))
	for _, option := range options {
		f := strings.Fields(option)
		last := f[len(f)-1]
		takes := strings.ToUpper(last) == last
		literal := f
		if takes {
			literal = f[:len(f)-1]
		}
		if len(literal) == 0 || len(words) < len(literal) || !slices.Equal(literal, words[:len(literal)]) {
			if len(literal) > 0 || a.given[option] {
				continue
			}
			if err := w.value(a, last, last, words[0]); err != nil {
				if !slices.ContainsFunc(options, func(o string) bool { return strings.Fields(o)[0] == words[0] }) {
					unfit = err
				}
				continue
			}
			a.given[option] = true
			return 1, nil
		}
		if a.given[option] {
			return 0, misfit(fmt.Sprintf("%q is given twice", literal[0]))
		}
		a.given[option] = true
		if !takes {
			return len(f), nil
		}
		if len(words) < len(f) {
			return 0, misfit(fmt.Sprintf("%s is missing after %q", last, literal[0]))
		}
		return len(f), w.value(a, last, literal[0], words[len(literal)])
	}
	return 0, unfit
}

// value parses word as the value of the placeholder `kind`, such as NODE, and stores the result in `a` under
// `key`. The key is the first word of the option, such as "on", or else the placeholder itself.
func (w *World) value(a *args, kind, key, word string) error {
	switch kind {
	case "NODE":
		n := w.m.Conf().NodeByName(word)
		if n == nil {
			return fmt.Errorf("unknown node %q", word)
		}
		if key == "NODE" {
			a.nodes = append(a.nodes, n.ID)
		} else {
			a.node[key] = n.ID
		}
	case "SERVICE":
		name, err := w.service(word)
		if err != nil {
			return err
		}
		a.services = append(a.services, name)
	case "SECONDS", "NUMBER":
		n, err := strconv.Atoi(word)
		if err != nil || n < 0 || n > 1<<40 {
			return fmt.Errorf("%q is not a number", word)
		}
		a.number[key] = n
	case "OPERATION":
		if !slices.Contains([]string{"find", "begin", "start", "stop", "migrate", "convalesce", "stage", "activate", "probe", "resume", "fence", "unfence", "hooks", "boot", "ready", "reset", "pause"}, word) {
			return fmt.Errorf("unknown operation %q", word)
		}
		a.words[key] = word
	case "STATE":
		if _, ok := stateOf(word); !ok {
			return fmt.Errorf("unknown service state %q", word)
		}
		a.words[key] = word
	default:
		a.words[key] = word
	}
	return nil
}

func stateOf(word string) (cluster.State, bool) {
	for s := cluster.Stopped; s <= cluster.Migrating; s++ {
		if s.String() == word {
			return s, true
		}
	}
	return 0, false
}

// service returns the full name of a service. The type prefix may be omitted from word.
func (w *World) service(word string) (string, error) {
	if w.known[word] {
		return word, nil
	}
	for _, kind := range []string{"service:", "vm:"} {
		if w.known[kind+word] {
			return kind + word, nil
		}
	}
	return "", fmt.Errorf("unknown service %q", word)
}
