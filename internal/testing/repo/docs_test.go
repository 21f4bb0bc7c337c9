package repo

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// pages are what is read on its own.
func pages(t *testing.T) []string {
	t.Helper()
	found, err := filepath.Glob("docs/*.md")
	if err != nil || len(found) == 0 {
		t.Fatalf("no pages in docs: %v", err)
	}
	dev, err := filepath.Glob("docs/dev/*.md")
	if err != nil || len(dev) == 0 {
		t.Fatalf("no pages in docs/dev: %v", err)
	}
	return append(append(found, dev...), "README.md", "SECURITY.md", "CONTRIBUTING.md", "CHANGELOG.md")
}

// insides are the pages of packages.
func insides(t *testing.T) []string {
	t.Helper()
	found, err := filepath.Glob("internal/*/*/README.md")
	if err != nil || len(found) == 0 {
		t.Fatalf("no package has a page: %v", err)
	}
	return append(found, invariantsPage)
}

var (
	verb = regexp.MustCompile(`%(\[\d+\])?[-+# 0]*[\d.*]*[a-zA-Z]`)
	code = regexp.MustCompile("`([^`]+)`")
	link = regexp.MustCompile(`\]\(([^):#]*)(?:#([^)]*))?\)`)
)

// text is what a string expression says, with … for all that is not known
// before the program runs; empty: it is no string that is written out.
func text(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.BasicLit:
		if s, err := strconv.Unquote(e.Value); e.Kind == token.STRING && err == nil {
			s = strings.ReplaceAll(s, "%q", `"…"`)
			return strings.ReplaceAll(verb.ReplaceAllString(s, "…"), "%%", "%")
		}
	case *ast.BinaryExpr:
		if x, y := text(e.X), text(e.Y); e.Op == token.ADD && x+y != "" {
			either := func(s string) string {
				if s == "" {
					return "…"
				}
				return s
			}
			return either(x) + either(y)
		}
	case *ast.ParenExpr:
		return text(e.X)
	}
	return ""
}

// programMessages returns all that the programs can say.
func programMessages(t *testing.T) []string {
	t.Helper()
	var all []string
	files := token.NewFileSet()
	err := filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (path == "internal/testing/lab" || path == "internal/testing/sim"):
			return filepath.SkipDir
		case d.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		file, err := parser.ParseFile(files, path, nil, 0)
		if err != nil {
			return err
		}
		ast.Inspect(file, func(n ast.Node) bool {
			if e, ok := n.(ast.Expr); ok {
				if s := text(e); s != "" {
					all = append(all, s)
					_, joined := e.(*ast.BinaryExpr) // an operand may hold further texts
					return joined
				}
			}
			return true
		})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// Each message that a page explains is still in the code: what stands as code in
// the first column of a table whose heading there is Message.
func TestExplainedMessagesExist(t *testing.T) {
	all, found := programMessages(t), 0
	for _, page := range pages(t) {
		b, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		explains := false
		for i, line := range strings.Split(string(b), "\n") {
			cells := strings.Split(line, "|")
			if len(cells) < 3 {
				explains = false
				continue
			}
			explains = explains || strings.TrimSpace(cells[1]) == "Message"
			for _, m := range code.FindAllStringSubmatch(cells[1], -1) {
				if !explains {
					break
				}
				found++
				message := strings.Trim(m[1], "… ")
				if !slices.ContainsFunc(all, func(s string) bool { return strings.Contains(s, message) }) {
					t.Errorf("%s:%d: nothing says %q", page, i+1, m[1])
				}
			}
		}
	}
	if found == 0 {
		t.Error("no page explains a message")
	}
}

// Each link within the repository leads to a file, and to a heading in it.
func TestLinks(t *testing.T) {
	for _, page := range append(pages(t), insides(t)...) {
		b, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range link.FindAllStringSubmatch(string(b), -1) {
			file := page
			if m[1] != "" {
				file = filepath.Join(filepath.Dir(page), m[1])
			}
			if _, err := os.Stat(file); err != nil {
				t.Errorf("%s: %v", page, err)
			} else if m[2] != "" && !slices.Contains(anchors(t, file), m[2]) {
				t.Errorf("%s: %s has no heading #%s", page, file, m[2])
			}
		}
	}
}

// anchors are the names that a page's headings get: lower case, blanks as
// hyphens, without punctuation. The headings of a man page state their names.
func anchors(t *testing.T, page string) []string {
	t.Helper()
	markdown, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	var all []string
	for _, m := range regexp.MustCompile(`(?m)^#+ (.*)$`).FindAllStringSubmatch(string(markdown), -1) {
		name := regexp.MustCompile(`[^\p{L}\p{N} _-]`).ReplaceAllString(strings.ToLower(m[1]), "")
		all = append(all, strings.ReplaceAll(name, " ", "-"))
	}
	for _, m := range regexp.MustCompile(`<h\d id="([^"]*)"`).FindAllStringSubmatch(string(markdown), -1) {
		all = append(all, m[1])
	}
	return all
}

const invariantsPage = "internal/testing/sim/INVARIANTS.md"

// TestArchitecture wants the code map to name each package, and the pages for contributors to name only existing tests.
func TestArchitecture(t *testing.T) {
	text := readPages(t, "docs/dev/code.md")
	for _, pkg := range list(t, "{{.ImportPath}}") {
		inProduct := layerOf(pkg) != "" && layerOf(pkg) != "testing"
		if inProduct && !strings.Contains(text, "`"+filepath.Base(pkg)+"`") {
			t.Errorf("package %s is missing", pkg)
		}
	}
	for _, m := range regexp.MustCompile("`(Test[A-Za-z]+)`").FindAllStringSubmatch(readPages(t, "docs/dev/architecture.md", invariantsPage), -1) {
		if exec.Command("grep", "-rqF", "--include=*_test.go", "func "+m[1]+"(", "internal").Run() != nil {
			t.Errorf("there is no %s", m[1])
		}
	}
}

func readPages(t *testing.T, pages ...string) (all string) {
	t.Helper()
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		all += string(text)
	}
	return all
}

// TestFunctionsOfFiles wants the functions that a page names behind the link to a
// file, as in [leave.go](../internal/core/rgmanager/leave.go): `vacate`, to be in it.
func TestFunctionsOfFiles(t *testing.T) {
	const dir = "docs/dev/"
	text := readPages(t, dir+"architecture.md", dir+"code.md", dir+"force.md")
	named := regexp.MustCompile(`\]\(([^)]+\.go)\): ((?:`+"`[A-Za-z]+`"+`(?:, )?)+)`).FindAllStringSubmatch(text, -1)
	if len(named) == 0 {
		t.Error("the pages name no functions")
	}
	for _, m := range named {
		file := filepath.Join(dir, m[1])
		source, err := os.ReadFile(file)
		if err != nil {
			t.Error(err)
			continue
		}
		for _, name := range code.FindAllStringSubmatch(m[2], -1) {
			if !regexp.MustCompile(`(?m)^func (\([^)]*\) )?` + name[1] + `\(`).Match(source) {
				t.Errorf("%s has no function %s", file, name[1])
			}
		}
	}
}

// TestFilesOfPackages wants the files that a package's page names to be there.
func TestFilesOfPackages(t *testing.T) {
	for _, page := range insides(t) {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range regexp.MustCompile("`([a-z_]+\\.(go|c|sh))`").FindAllStringSubmatch(string(text), -1) {
			if _, err := os.Stat(filepath.Join(filepath.Dir(page), m[1])); err != nil {
				t.Errorf("%s: %v", page, err)
			}
		}
	}
}
