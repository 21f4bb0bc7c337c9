package rgmanager

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"strings"
	"testing"
)

func TestOneFileAssignsMayRun(t *testing.T) {
	names, _ := filepath.Glob("*.go")
	files, inWriter := token.NewFileSet(), 0
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(files, name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for n := range ast.Preorder(file) {
			switch {
			case !writesMayRun(n):
			case name == "mayrun.go":
				inWriter++
			default:
				t.Errorf("%s assigns MayRun; use an operation of mayrun.go", files.Position(n.Pos()))
			}
		}
	}
	if inWriter == 0 {
		t.Error("no assignment was found in mayrun.go")
	}
}

// writesMayRun reports whether a node of the syntax tree sets the field, or the struct that holds it.
func writesMayRun(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.KeyValueExpr:
		key, _ := n.Key.(*ast.Ident)
		return key != nil && key.Name == "MayRun"
	case *ast.AssignStmt:
		for _, target := range n.Lhs {
			if field, ok := target.(*ast.SelectorExpr); ok && (field.Sel.Name == "MayRun" || field.Sel.Name == "observed") {
				return true
			}
		}
	}
	return false
}

func TestRulingOutALostNodeIsReported(t *testing.T) {
	m, _ := twoMembers(t, "", `<rm><vm name="a"/></rm>`)
	m.ruleOut(m.Services["vm:a"], 2, probedThere)
	if _, err := m.CheckInvariants(1); err == nil || !strings.Contains(err.Error(), "node 2 is ruled out as probed") {
		t.Errorf("Lifecycle reports %v; want the missing evidence", err)
	}
}
