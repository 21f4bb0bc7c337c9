package repo

import (
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// cited matches what comments cite: a chapter of docs/dev/rhcs, and sections of
// it by their headings, as in (docs/dev/rhcs/cman.md, "Quorum arithmetic").
var cited = regexp.MustCompile(`docs/dev/rhcs/([\w.-]+)\.md, ("[^"]+")`)

// TestCitations wants each section of docs/dev/rhcs that a comment cites to
// be there.
func TestCitations(t *testing.T) {
	headings := map[string]string{}
	found := 0
	err := filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasSuffix(path, ".go") {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for _, group := range file.Comments {
			for _, m := range cited.FindAllStringSubmatch(strings.Join(strings.Fields(group.Text()), " "), -1) {
				found++
				chapter, section := m[1], strings.Trim(m[2], `"`)
				if headings[chapter] == "" {
					text, err := os.ReadFile("docs/dev/rhcs/" + chapter + ".md")
					if err != nil {
						return err
					}
					headings[chapter] = strings.Join(heading.FindAllString(string(text), -1), "\n")
				}
				if !strings.Contains(headings[chapter], section) {
					t.Errorf("%s cites %s, %q, which is not there", path, chapter, section)
				}
			}
		}
		return nil
	})
	if err != nil || found < 50 {
		t.Fatalf("%d citations: %v", found, err)
	}
}

// heading is a title, or a term in bold that begins a line.
var heading = regexp.MustCompile(`(?m)^(#+ .*|\*\*.*)$`)
