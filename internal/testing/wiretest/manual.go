package wiretest

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const completions = "../../contrib/completion/"

// File is the text of a file.
func File(t testing.TB, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// Found returns the first groups of pattern's matches in text, sorted, each once.
func Found(text, pattern string) []string {
	var words []string
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		words = append(words, m[1])
	}
	slices.Sort(words)
	return slices.Compact(words)
}

// Options wants what getopt_long(3) is given, as letters and long words, to be the same in
// a command's usage, its page with its examples, and its completions. The usage is the
// original's, byte for byte: it lacks the words of unsaid.
func Options(t *testing.T, command, letters string, long []string, usage string, missing ...string) {
	options := strings.Split(strings.Trim(strings.ReplaceAll(letters, ":", ""), "?"), "")
	for _, word := range long {
		options = append(options, strings.TrimRight(word, ":"))
	}
	slices.Sort(options)

	page, zsh := File(t, "../../man/"+command+".8"), File(t, completions+"_"+command)
	_, examples, _ := strings.Cut(page, ".Sh EXAMPLES\n")
	examples, _, _ = strings.Cut(examples, "\n.Sh ")
	examples = strings.Join(regexp.MustCompile(command+` [^|\n]*`).FindAllString(examples, -1), "\n")
	shown := strings.Split(strings.Join(Found(examples, ` -(\w+)`), ""), "") // also of bundles
	shown = append(shown, Found(examples, ` --(\w[\w-]*)`)...)
	slices.Sort(shown)
	for where, got := range map[string][]string{
		"usage":    slices.Sorted(slices.Values(append(Found(usage, `\B-(\w)\b`), missing...))),
		"page":     Found(page, `(?m)^\.It Fl -?(\w[\w-]*)(?: Ar \w+)?$`),
		"examples": slices.Compact(shown),
		"bash":     Found(regexp.MustCompile(`(?m)printf.* -h .*$`).FindString(File(t, completions+command+".bash")), ` --?(\w[\w-]*)`),
		"zsh":      Found(zsh, `(?m)^\t'(?:\(-\w\))?--?(\w[\w-]*)\[`),
	} {
		if !slices.Equal(got, options) {
			t.Errorf("%s has %q; the options are %q", where, got, options)
		}
	}
	// An argument is one in the page and in zsh's completion as well.
	for where, found := range map[string][][]string{
		"page": regexp.MustCompile(`(?m)^\.It Fl (\w)( Ar \w+)?$`).FindAllStringSubmatch(page, -1),
		"zsh":  regexp.MustCompile(`(?m)^\t'(?:\(-\w\))?-(\w)\[[^]]*\](:?)`).FindAllStringSubmatch(zsh, -1),
	} {
		for _, m := range found {
			if takes := strings.Contains(letters, m[1]+":"); takes != (m[2] != "") {
				t.Errorf("%s says of -%s: argument %q", where, m[1], m[2])
			}
		}
	}
}
