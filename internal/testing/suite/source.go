package main

import (
	"crypto/sha256"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
)

// source is a snapshot of the repository's files. It does not change once it is read.
type source struct {
	files map[string]*sourceFile // by path
	names []string               // the paths, sorted
	// packages holds the files of each directory with Go code, and those of its subdirectories
	// that belong to no other package. The files outside all packages are under ".".
	packages map[string][]string
	dirs     map[string]bool
}

type sourceFile struct {
	sum          [sha256.Size]byte
	imports      []string // directories of this module
	embeds       []string // patterns, relative to the file
	declarations []declaration
}

// declaration is a top-level function, variable or constant of test code.
type declaration struct {
	names    []string
	implicit bool // it can run although no code of the package names it
	uses     []string
	literals []string
}

// isGenerated reports whether a path in the repository belongs to git, a build or a test run.
func isGenerated(name string) bool {
	return name == "bin" || name == "dist" || strings.HasPrefix(name, ".") && name != "."
}

func inTestdata(name string) bool { return strings.Contains("/"+name, "/testdata/") }
func isCode(name string) bool     { return strings.HasSuffix(name, ".go") && !inTestdata(name) }
func isTestFile(name string) bool { return strings.HasSuffix(name, "_test.go") }
func isTestCode(name string) bool { return isTestFile(name) || within(name, "internal/testing") }

// within reports whether name is dir or lies below it.
func within(name, dir string) bool { return name == dir || strings.HasPrefix(name, dir+"/") }

// readSource reads a tree, and parses only the files that differ from those of earlier. It omits
// the fuzzers' stored inputs, because a fuzzer adds one when it fails, and `make test` runs them.
func readSource(tree fs.FS, earlier source) (source, error) {
	s := source{files: map[string]*sourceFile{}, packages: map[string][]string{}, dirs: map[string]bool{}}
	hasCode := map[string]bool{".": true}
	err := fs.WalkDir(tree, ".", func(name string, d fs.DirEntry, err error) error {
		omitted := isGenerated(name) || strings.HasSuffix(name, "/testdata/fuzz")
		switch {
		case err != nil:
			return err
		case omitted && d.IsDir():
			return fs.SkipDir
		case omitted:
			return nil
		case d.IsDir():
			s.dirs[name] = true
			return nil
		}
		content, err := contentOf(tree, name, d)
		if err != nil {
			return err
		}
		f := &sourceFile{sum: sha256.Sum256(content)}
		if old := earlier.files[name]; old != nil && old.sum == f.sum {
			f = old
		} else if isCode(name) {
			f.parse(name, content)
		}
		s.files[name] = f
		hasCode[path.Dir(name)] = hasCode[path.Dir(name)] || isCode(name)
		return nil
	})
	s.names = slices.Sorted(maps.Keys(s.files))
	for _, name := range s.names {
		dir := path.Dir(name)
		for !hasCode[dir] {
			dir = path.Dir(dir)
		}
		s.packages[dir] = append(s.packages[dir], name)
	}
	return s, err
}

func (s source) withPrefix(prefix string) []string {
	first, _ := slices.BinarySearch(s.names, prefix)
	end := first
	for end < len(s.names) && strings.HasPrefix(s.names[end], prefix) {
		end++
	}
	return s.names[first:end]
}

// contentOf returns the target of a symbolic link, or a file's content and whether it is executable.
func contentOf(tree fs.FS, name string, d fs.DirEntry) ([]byte, error) {
	info, err := d.Info()
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		target, _ := fs.ReadLink(tree, name) // a socket or pipe has no content
		return []byte(target), nil
	}
	content, err := fs.ReadFile(tree, name)
	if info.Mode()&0o100 != 0 {
		content = append(content, "\n// executable"...)
	}
	return content, err
}

// parse ignores build constraints, so it finds the imports of every platform.
func (f *sourceFile) parse(name string, content []byte) {
	// The compiler reports a syntax error, and its repair changes the file's hash.
	file, _ := parser.ParseFile(token.NewFileSet(), name, content, parser.SkipObjectResolution)
	for _, spec := range file.Imports {
		if dir, ok := strings.CutPrefix(strings.Trim(spec.Path.Value, "\"`"), module); ok {
			f.imports = append(f.imports, dir)
		}
	}
	for line := range strings.Lines(string(content)) {
		if patterns, ok := strings.CutPrefix(strings.TrimSpace(line), "//go:embed "); ok {
			f.embeds = append(f.embeds, strings.Fields(strings.NewReplacer("all:", "", `"`, "").Replace(patterns))...)
		}
	}
	if !isTestCode(name) {
		return
	}
	for _, decl := range file.Decls {
		switch decl := decl.(type) {
		case *ast.FuncDecl:
			d := newDeclaration(decl, decl.Name)
			// Another package can call an exported method through an interface.
			d.implicit = decl.Name.Name == "init" || decl.Name.Name == "TestMain" || decl.Recv != nil && decl.Name.IsExported()
			f.declarations = append(f.declarations, d)
		case *ast.GenDecl:
			for _, spec := range decl.Specs {
				if values, ok := spec.(*ast.ValueSpec); ok {
					f.declarations = append(f.declarations, newDeclaration(values, values.Names...))
				}
			}
		}
	}
}

func newDeclaration(node ast.Node, names ...*ast.Ident) declaration {
	var d declaration
	for _, name := range names {
		d.names = append(d.names, name.Name)
	}
	for n := range ast.Preorder(node) {
		switch n := n.(type) {
		case *ast.Ident:
			d.uses = append(d.uses, n.Name)
		case *ast.BasicLit:
			if text, err := strconv.Unquote(n.Value); err == nil && n.Kind == token.STRING {
				d.literals = append(d.literals, text)
			}
		}
	}
	return d
}
