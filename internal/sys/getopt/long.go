package getopt

import (
	"fmt"
	"iter"
	"slices"
	"strings"
)

// Long is one long option of getopt_long(3). It is an alias for the short option Letter, or a long-only
// option if Letter is 0.
type Long struct {
	Name     string
	Letter   byte
	Arg      bool // takes an argument
	Optional bool // takes an argument only after an equals sign
	// Newer is set for an option that must not make an abbreviation of the other options ambiguous.
	Newer bool
}

// LongError reports an invalid long option. Programs print it after their own name and a colon.
type LongError struct{ text string }

func (e *LongError) Error() string { return e.text }

// ParseLong is like Parse, but handles long options as getopt_long(3) does. An argument may follow an
// equals sign or be the next word, and a name may be abbreviated to any unambiguous prefix. A long option
// is returned as its Letter, or by its full name if it has no letter.
func ParseLong(args []string, spec string, longs []Long) iter.Seq2[Option, error] {
	return walk(args, spec, func(word string, rest *[]string) (Option, error, bool) {
		opt, err := longOption(word, rest, longs)
		return opt, err, true
	})
}

func longOption(word string, rest *[]string, longs []Long) (Option, error) {
	name, arg, hasArg := strings.Cut(word, "=")
	var found []Long
	for _, l := range longs {
		if l.Name == name {
			found = []Long{l}
			break
		}
		if strings.HasPrefix(l.Name, name) {
			found = append(found, l)
		}
	}
	if len(found) == 0 {
		return Option{}, &LongError{fmt.Sprintf("unrecognized option '--%s'", word)}
	}
	if older := slices.DeleteFunc(slices.Clone(found), func(l Long) bool { return l.Newer }); len(older) > 0 {
		found = older
	}
	l := found[0]
	for _, other := range found[1:] {
		// A prefix is not ambiguous if all matching names are aliases of the same short option.
		if other.Letter != l.Letter || other.Arg != l.Arg || l.Letter == 0 {
			text := fmt.Sprintf("option '--%s' is ambiguous; possibilities:", word)
			for _, f := range found {
				text += fmt.Sprintf(" '--%s'", f.Name)
			}
			return Option{}, &LongError{text}
		}
	}
	switch {
	case hasArg && !l.Arg && !l.Optional:
		return Option{}, &LongError{fmt.Sprintf("option '--%s' doesn't allow an argument", l.Name)}
	case !hasArg && l.Arg && len(*rest) == 0:
		return Option{}, &LongError{fmt.Sprintf("option '--%s' requires an argument", l.Name)}
	case !hasArg && l.Arg:
		arg, *rest = (*rest)[0], (*rest)[1:]
	}
	if l.Letter == 0 {
		return Option{Long: l.Name, Arg: arg}, nil
	}
	return Option{Letter: l.Letter, Arg: arg}, nil
}
