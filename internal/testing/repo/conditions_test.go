package repo

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// oldConditions lists the headers that are older than this test. The list may only shrink.
const oldConditions = "internal/testing/repo/testdata/old-conditions.txt"

// headerEffects returns the first line of each statement that precedes a condition and is not a declaration.
func headerEffects(t *testing.T, source string) (found []string) {
	t.Helper()
	files := token.NewFileSet()
	f, err := parser.ParseFile(files, "", source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	ast.Inspect(f, func(n ast.Node) bool {
		var init ast.Stmt
		switch n := n.(type) {
		case *ast.IfStmt:
			init = n.Init
		case *ast.SwitchStmt:
			init = n.Init
		case *ast.TypeSwitchStmt:
			init = n.Init
		}
		assignment, assigns := init.(*ast.AssignStmt)
		if declares := assigns && assignment.Tok == token.DEFINE; init != nil && !declares {
			line, _, _ := strings.Cut(source[files.Position(init.Pos()).Offset:files.Position(init.End()).Offset], "\n")
			found = append(found, line)
		}
		return true
	})
	return found
}

func TestHeaderEffects(t *testing.T) {
	const source = `package p
func f() {
	if x := g(); x {} else if y = g(); y {}
	if g(); x {}
	switch n++; n {}
	switch x, err := g(); {}
}`
	if got, want := headerEffects(t, source), []string{"y = g()", "g()", "n++"}; !slices.Equal(got, want) {
		t.Errorf("headerEffects = %q; want %q", got, want)
	}
}

func TestNoNewEffectInACondition(t *testing.T) {
	text, err := os.ReadFile(oldConditions)
	if err != nil {
		t.Fatal(err)
	}
	old := slices.Collect(strings.Lines(string(text)))
	check := func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		for _, effect := range headerEffects(t, string(source)) {
			// The list names only the package, so that a file can be split.
			if i := slices.Index(old, filepath.Dir(path)+": "+effect+"\n"); i >= 0 {
				old = slices.Delete(old, i, i+1)
			} else {
				t.Errorf("%s: put this statement on its own line, before the condition: %s", path, effect)
			}
		}
		return nil
	}
	for _, dir := range []string{"cmd", "internal"} {
		if err := filepath.WalkDir(dir, check); err != nil {
			t.Fatal(err)
		}
	}
	if len(old) > 0 {
		t.Errorf("these headers are gone; delete them from %s:\n%s", oldConditions, strings.Join(old, ""))
	}
}
