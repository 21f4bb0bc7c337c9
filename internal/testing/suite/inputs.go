package main

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"path"
	"runtime"
	"slices"
	"strings"
)

// inputs declares what the result of an entry depends on. It names sources and never bin/ or
// dist/, because the programs contain the commit's hash and the packages contain the changelog.
type inputs struct {
	tests    []goFunc // an empty name stands for all tests of the package
	suites   []string // directories whose tests all run, but whose documents do not count
	commands []string // directories of the Go commands that it runs
	programs bool     // whether it runs the built or installed product
	files    []string // further files, also documents
	all      bool     // whether every file counts that is not a document
}

const (
	labDir     = "internal/testing/lab"
	plantedDir = "internal/testing/sim/testdata/planted"
)

func isDocument(name string) bool {
	return strings.HasSuffix(name, ".md") || within(name, "docs") || within(name, "man")
}

// isCommon reports whether a file outside the Go packages, such as go.mod, can affect any entry.
func isCommon(name string) bool {
	return !isDocument(name) && !within(name, "contrib") && !within(name, "testdata")
}

// key hashes everything that the result of an entry depends on.
func (s source) key(e entry) string {
	hash := sha256.New()
	fmt.Fprintf(hash, "%s %q %q %q %q\n", runtime.Version(), e.setup, e.command, e.failure, e.skip)
	for _, name := range s.resolve(e.inputs) {
		fmt.Fprintf(hash, "%q %x\n", name, s.files[name].sum)
	}
	return fmt.Sprintf("%x", hash.Sum(nil))
}

// resolve returns the files that inputs stands for, sorted.
func (s source) resolve(in inputs) []string {
	c := &collector{source: s, found: map[string]bool{}, visited: map[string]bool{}}
	for _, name := range s.packages["."] {
		c.found[name] = isCommon(name)
	}
	c.addData(labDir + "/deps.sh")
	c.addData(labDir + "/deps")
	for _, test := range in.tests {
		c.addTest(test, true)
	}
	for _, dir := range in.suites {
		c.addTest(goFunc{dir: dir}, false)
	}
	for _, dir := range in.commands {
		c.addPackage(dir)
	}
	if in.programs {
		c.addPrograms()
	}
	for _, name := range in.files {
		c.found[name] = true
	}
	var names []string
	for _, name := range s.names {
		if c.found[name] || in.all && !isDocument(name) {
			names = append(names, name)
		}
	}
	return names
}

// collector gathers the input files of one entry.
type collector struct {
	source
	found   map[string]bool // files
	visited map[string]bool // packages
}

// addPackage adds a package with its scripts and dependencies, but without its tests.
func (c *collector) addPackage(dir string) {
	if c.visited[dir] {
		return
	}
	c.visited[dir] = true
	for _, name := range c.packages[dir] {
		if !isTestFile(name) && !inTestdata(name) && !isDocument(name) {
			c.addFile(name)
		}
	}
}

// addFile adds a file with all that it imports or embeds.
func (c *collector) addFile(name string) {
	c.found[name] = true
	for _, dir := range c.files[name].imports {
		c.addPackage(dir)
	}
	for _, pattern := range c.files[name].embeds {
		c.addMatches(path.Join(path.Dir(name), pattern))
	}
}

// addPrograms adds the sources of all that `make install` installs, except the documents.
func (c *collector) addPrograms() {
	for dir := range c.packages {
		if within(dir, "cmd") {
			c.addPackage(dir)
		}
	}
	c.addData("contrib")
}

// addData adds a file or a directory, without documents.
func (c *collector) addData(root string) {
	for _, name := range c.withPrefix(root) {
		if within(name, root) && !isDocument(name) {
			c.found[name] = true
		}
	}
}

// addTest adds the sources of a test binary, its testdata, and the files that one test names.
func (c *collector) addTest(test goFunc, withDocuments bool) {
	own := &collector{source: c.source, found: map[string]bool{}, visited: map[string]bool{}}
	own.addPackage(test.dir)
	for _, name := range c.packages[test.dir] {
		// A mutant's patch is an input of that mutant only.
		if isTestFile(name) || inTestdata(name) && !within(name, plantedDir) {
			own.addFile(name)
		}
	}
	var code []declaration
	for name := range own.found {
		code = append(code, c.files[name].declarations...)
	}
	maps.Copy(c.found, own.found)
	for literal := range reachableLiterals(code, test.name) {
		if withDocuments {
			c.addDocuments(test.dir, literal)
		}
		if dir, ok := strings.CutPrefix(literal, module); ok {
			c.addPackage(dir) // as in `go build fangnetz/cmd/cmand`
		}
		if strings.HasPrefix(literal, "../") {
			c.addOutside(test.dir, path.Join(test.dir, literal))
		}
	}
}

// addOutside adds what a test in dir can read through a path that leaves dir. The path may be a
// pattern, a prefix, or a script that reads its neighbours, so its whole directory counts.
func (c *collector) addOutside(dir, target string) {
	top, _, _ := strings.Cut(target, "/")
	switch {
	case isDocument(target) || top == "..":
	case top == ".": // The test can run make there.
		c.addPrograms()
		c.addData("testdata")
	case top == "bin" || top == "dist":
		c.addPrograms()
	case top == "contrib" || top == "testdata":
		c.addData(top)
	case c.dirs[target]:
		c.addData(target)
	default:
		for !c.dirs[target] {
			target = path.Dir(target)
		}
		// A path that leads into no other directory is a test's bad input, such as "../x".
		if !within(dir, target) {
			c.addData(target)
		}
	}
}

// addDocuments adds the documents that a string names, relative to dir or to the repository.
func (c *collector) addDocuments(dir, literal string) {
	for _, pattern := range []string{path.Join(dir, literal), path.Clean(literal)} {
		if isDocument(pattern) {
			c.addMatches(pattern)
		}
	}
}

// addMatches adds the files and directories that match a pattern.
func (c *collector) addMatches(pattern string) {
	fixed := pattern[:strings.IndexAny(pattern+"*", `*?[\`)]
	for _, name := range c.withPrefix(fixed) {
		for part := name; part != "."; part = path.Dir(part) {
			if ok, _ := path.Match(pattern, part); ok {
				c.found[name] = true
			}
		}
	}
}

// reachableLiterals returns the strings in the code that a test can reach, or in all code if
// test is empty. It follows identifiers by name alone, and so errs towards too many.
func reachableLiterals(code []declaration, test string) map[string]bool {
	byName := map[string][]declaration{}
	var queue []declaration
	for _, d := range code {
		for _, name := range d.names {
			byName[name] = append(byName[name], d)
		}
		if test == "" || d.implicit || slices.Contains(d.names, test) {
			queue = append(queue, d)
		}
	}
	literals := map[string]bool{}
	for i := 0; i < len(queue); i++ {
		for _, text := range queue[i].literals {
			literals[text] = true
		}
		for _, name := range queue[i].uses {
			queue = append(queue, byName[name]...)
			delete(byName, name)
		}
	}
	return literals
}
