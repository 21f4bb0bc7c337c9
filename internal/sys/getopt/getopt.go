// Package getopt parses command-line options like the GNU C library's getopt(3), as the RHCS commands did.
// Short options may be bundled, and an argument may be in the same word or the next. Options and operands
// may be mixed unless POSIXLY_CORRECT is set. The error messages match the C library's. Parse also accepts
// long options that the RHCS commands lacked, and ParseLong emulates getopt_long(3).
package getopt

import (
	"fmt"
	"iter"
	"os"
	"slices"
	"strings"

	"github.com/xrash/smetrics"
)

// Option is one parsed option, or an operand if it has neither Letter nor Long.
type Option struct {
	Letter byte
	Long   string // name of a long option, without the dashes
	Arg    string // the option's argument, or the operand
}

// Error reports an invalid short option. Programs print it after their own name and a colon.
type Error struct {
	Letter  byte
	Missing bool // the argument is missing; if false, the letter is unknown
}

func (e *Error) Error() string {
	letter := string([]byte{e.Letter}) // print the raw byte, regardless of the encoding
	if e.Missing {
		return fmt.Sprintf("option requires an argument -- '%s'", letter)
	}
	return fmt.Sprintf("invalid option -- '%s'", letter)
}

// Parse iterates over the options and operands of args in order, and continues after an error. args does
// not include the program name.
//
// spec lists the option letters. A letter followed by one colon requires an argument. A letter followed by
// two colons takes an optional argument in the same word.
//
// `long` lists the long option names, with the same colon suffixes. The argument of a long option follows an
// equals sign; a required argument may also be the next word. A misspelling of these names is a *LongError. Any
// other word that starts with two dashes is parsed as bundled letters, as getopt(3) does.
func Parse(args []string, spec string, long ...string) iter.Seq2[Option, error] {
	return walk(args, spec, func(word string, rest *[]string) (opt Option, err error, ok bool) {
		name, arg, attached := strings.Cut(word, "=")
		flag, must := slices.Contains(long, name), slices.Contains(long, name+":")
		switch opt = (Option{Long: name, Arg: arg}); {
		case !must && !flag && !slices.Contains(long, name+"::"):
			meant := similar(name, long)
			return Option{}, &LongError{fmt.Sprintf("unrecognized option '--%s'; did you mean %s?", name, meant)}, meant != ""
		case attached && flag:
			return Option{}, &LongError{fmt.Sprintf("option '--%s' doesn't allow an argument", name)}, true
		case attached:
		case must && len(*rest) == 0:
			return Option{}, &LongError{fmt.Sprintf("option '--%s' requires an argument", name)}, true
		case must:
			opt.Arg, *rest = (*rest)[0], (*rest)[1:]
		}
		return opt, nil, true
	})
}

// similar lists the long options that a word abbreviates, or misspells with at most one edit per five characters.
func similar(word string, long []string) string {
	word = strings.ToLower(word)
	var found []string
	for _, name := range long {
		name = strings.TrimRight(name, ":")
		abbreviates := len(word) >= 3 && strings.HasPrefix(name, word)
		if abbreviates || smetrics.WagnerFischer(word, name, 1, 1, 1) <= len(name)/5 {
			found = append(found, "'--"+name+"'")
		}
	}
	return strings.Join(found, " or ")
}

// walk implements Parse and ParseLong. It passes each word that starts with two dashes to the callback
// `long`, with the dashes removed. The callback may consume an argument from `rest`. If the callback reports
// false, the word is parsed as bundled letters.
func walk(args []string, spec string, long func(name string, rest *[]string) (Option, error, bool)) iter.Seq2[Option, error] {
	return func(yield func(Option, error) bool) {
		args := args // copy, so that the iterator can be reused
		_, inOrder := os.LookupEnv("POSIXLY_CORRECT")
		for len(args) > 0 {
			word := args[0]
			args = args[1:]
			if word == "--" {
				break
			}
			operand := len(word) < 2 || word[0] != '-'
			if operand && inOrder {
				args = append([]string{word}, args...)
				break
			}
			if operand {
				if !yield(Option{Arg: word}, nil) {
					return
				}
				continue
			}
			if name, ok := strings.CutPrefix(word, "--"); ok {
				if opt, err, ok := long(name, &args); ok {
					if !yield(opt, err) {
						return
					}
					continue
				}
			}
			for letters := word[1:]; letters != ""; {
				opt := Option{Letter: letters[0]}
				letters = letters[1:]
				i := strings.IndexByte(spec, opt.Letter)
				var err error
				switch {
				case i < 0 || opt.Letter == ':':
					err = &Error{Letter: opt.Letter}
				case !strings.HasPrefix(spec[i+1:], ":"):
				case letters != "" || strings.HasPrefix(spec[i+1:], "::"):
					opt.Arg, letters = letters, ""
				case len(args) > 0:
					opt.Arg, args = args[0], args[1:]
				default:
					err = &Error{Letter: opt.Letter, Missing: true}
				}
				if !yield(opt, err) {
					return
				}
			}
		}
		for _, word := range args {
			if !yield(Option{Arg: word}, nil) {
				return
			}
		}
	}
}
