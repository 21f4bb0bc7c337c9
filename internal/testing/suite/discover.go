package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path"
	"slices"
	"strings"
)

// tierFunctions are the functions of package prereq that put a test into the long tier.
var tierFunctions = []string{"Long", "InLongTier", "ByTier"}

// goFunc is a test or fuzz function, and the directory of its package.
type goFunc struct{ dir, name string }

// discover returns the tests of a source tree that use the long tier, and the fuzz tests. A use
// of the long tier in any other function is an error, because no tier would run what it guards.
func discover(tree fs.FS) (long, fuzz []goFunc, err error) {
	files := token.NewFileSet()
	err = fs.WalkDir(tree, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (slices.Contains([]string{"testdata", "bin", "dist"}, d.Name()) || name != "." && strings.HasPrefix(name, ".")):
			return fs.SkipDir
		case !strings.HasSuffix(name, ".go"):
			return nil
		}
		source, err := fs.ReadFile(tree, name)
		if err != nil {
			return err
		}
		file, err := parser.ParseFile(files, name, source, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for _, decl := range file.Decls {
			f := goFunc{path.Dir(name), testFuncName(name, decl)}
			switch use := tierUse(decl); {
			case use != nil && strings.HasPrefix(f.name, "Test"):
				long = append(long, f)
			case use != nil:
				return fmt.Errorf("%s: make test-long cannot find this use of the long tier; move it into a Test function", files.Position(use.Pos()))
			case strings.HasPrefix(f.name, "Fuzz"):
				fuzz = append(fuzz, f)
			}
		}
		return nil
	})
	return long, fuzz, err
}

// testFuncName returns the name of a function in a test file, or "" for a method, TestMain and
// any other declaration.
func testFuncName(file string, decl ast.Decl) string {
	f, ok := decl.(*ast.FuncDecl)
	isFunction := ok && f.Recv == nil
	if !isFunction || !strings.HasSuffix(file, "_test.go") || f.Name.Name == "TestMain" {
		return ""
	}
	return f.Name.Name
}

// tierUse returns a reference to one of the tierFunctions, or nil.
func tierUse(decl ast.Decl) ast.Node {
	for n := range ast.Preorder(decl) {
		selector, ok := n.(*ast.SelectorExpr)
		if !ok || !slices.Contains(tierFunctions, selector.Sel.Name) {
			continue
		}
		if pkg, ok := selector.X.(*ast.Ident); ok && pkg.Name == "prereq" {
			return n
		}
	}
	return nil
}
