package conf

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// corpusFile is a cluster.conf file and whether it is malformed XML.
type corpusFile struct {
	path      string
	malformed bool
}

// corpus returns the files in the directories of testdata/conf, and those from
// the field if FANGNETZ_CORPUS names a directory of them. There, index.tsv says
// which are malformed.
func corpus(t *testing.T) []corpusFile {
	t.Helper()
	var entries []corpusFile
	for _, kind := range []string{"valid", "faulty", "malformed"} {
		files, err := filepath.Glob("../../../testdata/conf/" + kind + "/*.conf")
		if err != nil || len(files) == 0 {
			t.Fatalf("no %s files: %v", kind, err)
		}
		for _, file := range files {
			entries = append(entries, corpusFile{file, kind == "malformed"})
		}
	}
	dir := os.Getenv("FANGNETZ_CORPUS")
	if dir == "" {
		return entries
	}
	index, err := os.ReadFile(filepath.Join(dir, "conf", "index.tsv"))
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(index)) {
		if fields := strings.Split(line, "\t"); strings.HasSuffix(fields[0], ".conf") {
			entries = append(entries, corpusFile{filepath.Join(dir, "conf", fields[0]), slices.Contains(strings.Split(fields[5], ","), "malformed")})
		}
	}
	return entries
}

// mistakeLines holds the line of the mistake in each file of testdata/conf/malformed.
var mistakeLines = map[string]int{
	"bare-ampersand.conf": 3, "cut-short.conf": 3, "late-declaration.conf": 2, "nested-comment.conf": 2,
	"placeholder.conf": 3, "repeated-attribute.conf": 2, "shell-prompt.conf": 1, "two-roots.conf": 3,
	"typographic-quotes.conf": 2, "unclosed-element.conf": 3, "undeclared-latin1.conf": 2, "unquoted-value.conf": 2,
}

// What the original took must be taken: every well-formed file of the corpus
// loads, gives a Config, and is written unchanged; every other one is refused
// with a place.
func TestCorpus(t *testing.T) {
	// The only files with an error: the original ran them, with ids that collide.
	errs := map[string]string{
		"shared-nodeid.conf": `clusternode "toad" shares nodeid 4 with "newt"`,
		"pacemaker__extra_rgmanager_tests_test6_conf__01.conf": `clusternode "node2" shares nodeid 1 with "node1"`,
	}
	for _, entry := range corpus(t) {
		file := filepath.Base(entry.path)
		text, err := os.ReadFile(entry.path)
		if err != nil {
			t.Error(err)
			continue
		}
		d, err := Parse(file, text)
		if entry.malformed {
			faults, ok := err.(Faults)
			if !ok || len(faults) == 0 || faults[0].Line < 1 || faults[0].Column < 1 || d != nil {
				t.Errorf("%s is malformed: Parse = %v, %v", file, d, err)
			} else if want, ok := mistakeLines[file]; ok && !slices.ContainsFunc(faults, func(f Fault) bool { return f.Line == want }) {
				t.Errorf("%v; want a fault in line %d", faults, want)
			}
			continue
		}
		if err != nil {
			t.Errorf("%s is refused: %v", file, err)
			continue
		}
		if !bytes.Equal(d.Bytes(), text) {
			t.Errorf("%s is not written as it was", file)
		}
		config, faults := d.Config()
		if config == nil {
			t.Errorf("%s gives no Config", file)
		}
		want, found := errs[file], faults.Errors()
		if want == "" && len(found) > 0 || want != "" && !strings.Contains(found.Error(), want) {
			t.Errorf("%s: errors %v, want %q", file, found, want)
		}
		for _, f := range faults {
			if f.Line < 1 || f.Column < 1 {
				t.Errorf("%v has no place", f)
			}
		}
	}
}
