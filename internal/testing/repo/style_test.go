package repo

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"
)

const longest = 80 // lines of a function

// TestStyle wants a comment at each exported declaration, beside it or above,
// and functions that fit on a screen.
func TestStyle(t *testing.T) {
	files := token.NewFileSet()
	err := filepath.WalkDir(".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		f, err := parser.ParseFile(files, path, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for _, d := range f.Decls {
			switch d := d.(type) {
			case *ast.FuncDecl:
				at := files.Position(d.Pos())
				if lines := files.Position(d.End()).Line - at.Line + 1; lines > longest && !isDispatch(d) {
					t.Errorf("%s: %s has %d lines", at, d.Name.Name, lines)
				}
				if d.Name.IsExported() && d.Doc == nil && d.Recv == nil {
					t.Errorf("%s: %s has no comment", at, d.Name.Name)
				}
			case *ast.GenDecl:
				undocumented(t, files, d)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// isDispatch reports whether a function is only a type switch.
func isDispatch(d *ast.FuncDecl) bool {
	_, isSwitch := d.Body.List[0].(*ast.TypeSwitchStmt)
	return isSwitch && len(d.Body.List) == 1
}

func undocumented(t *testing.T, files *token.FileSet, d *ast.GenDecl) {
	t.Helper()
	for _, s := range d.Specs {
		switch s := s.(type) {
		case *ast.TypeSpec:
			if s.Name.IsExported() && d.Doc == nil && s.Doc == nil && s.Comment == nil {
				t.Errorf("%s: %s has no comment", files.Position(s.Pos()), s.Name.Name)
			}
		case *ast.ValueSpec:
			if s.Names[0].IsExported() && s.Type == nil && d.Doc == nil && s.Doc == nil && s.Comment == nil {
				t.Errorf("%s: %s has no comment", files.Position(s.Pos()), s.Names[0].Name)
			}
		}
	}
}
