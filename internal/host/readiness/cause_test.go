package readiness

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
)

// vet cannot check the formats of causes.
func TestCausesGetTheirValues(t *testing.T) {
	source, err := os.ReadFile("cause.go")
	if err != nil {
		t.Fatal(err)
	}
	verbs, kinds := map[string]int{}, map[string]bool{}
	for _, m := range regexp.MustCompile(`(?s)(cause\w+) += cause\{"([\w-]+)", (.*?)\}\n`).FindAllStringSubmatch(string(source), -1) {
		if kinds[m[2]] {
			t.Errorf("two causes have the kind %s", m[2])
		}
		verbs[m[1]], kinds[m[2]] = strings.Count(m[3], "%"), true
	}
	files, _ := filepath.Glob("*.go")
	calls := 0
	for _, name := range files {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for n := range ast.Preorder(file) {
			why, values := causeOfCall(n)
			if want, known := verbs[why]; known {
				if calls++; values != want {
					t.Errorf("%s gives %s %d values; want %d", name, why, values, want)
				}
			}
		}
	}
	if calls < 50 {
		t.Errorf("only %d calls were found", calls)
	}
}

// causeOfCall returns the cause and the number of values in a call of vmCheck.add or cause.problem.
func causeOfCall(n ast.Node) (why string, values int) {
	call, _ := n.(*ast.CallExpr)
	if call == nil || len(call.Args) < 4 {
		return "", 0
	}
	if method, ok := call.Fun.(*ast.SelectorExpr); ok {
		named := map[string]ast.Expr{"add": call.Args[3], "problem": method.X}[method.Sel.Name]
		if id, ok := named.(*ast.Ident); ok {
			return id.Name, len(call.Args) - 4
		}
	}
	return "", 0
}

// During an upgrade, two nodes can word one problem differently.
func TestProblemsAreComparedByKind(t *testing.T) {
	report := func(why cluster.Cause, text string) Report {
		return Report{Problems: map[string]Problems{"vm:a": {{Need: need("USB device", "1:2"), Cause: why, Severity: cluster.Blocker, Text: text}}}}
	}
	for _, c := range []struct {
		source, target Report
		want           string
	}{
		{report("gone", "one"), report("gone", "two"), ""},
		{report("gone", "one"), report("busy", "two"), "two"},
		{report("", "one"), report("gone", "one"), ""},
	} {
		if got := MigrationProblem("vm:a", c.source, c.target); got != c.want {
			t.Errorf("MigrationProblem(%v, %v) = %q; want %q", c.source.Problems, c.target.Problems, got, c.want)
		}
	}
}
