package main

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// stateDir holds the progress and the logs of `make test-long`.
const stateDir = ".test-long"

// isGenerated reports whether a path in the repository belongs to git, a build or a test run.
func isGenerated(name string) bool {
	return name == "bin" || name == "dist" || strings.HasPrefix(name, ".") && name != "."
}

// fingerprint hashes the names and contents of the source files. It omits the fuzzers' stored
// inputs, because a fuzzer adds one when it fails, and `make test` runs them.
func fingerprint(tree fs.FS) (string, error) {
	hash := sha256.New()
	err := fs.WalkDir(tree, ".", func(name string, d fs.DirEntry, err error) error {
		omitted := isGenerated(name) || strings.HasSuffix(name, "/testdata/fuzz")
		switch {
		case err != nil:
			return err
		case omitted && d.IsDir():
			return fs.SkipDir
		case omitted || !d.Type().IsRegular():
			return nil
		}
		content, err := fs.ReadFile(tree, name)
		fmt.Fprintf(hash, "%q %d\n%s", name, len(content), content)
		return err
	})
	return fmt.Sprintf("%x", hash.Sum(nil)), err
}

// progress records which entries have passed on one source tree. A passed entry has a file
// NAME.passed beside its log, so an interrupted run loses only the entry that was running.
type progress struct{ tree string }

// openProgress discards the progress and logs of any other source tree.
func openProgress() (progress, error) {
	tree, err := fingerprint(os.DirFS("."))
	if err != nil {
		return progress{}, err
	}
	file := filepath.Join(stateDir, "tree")
	if recorded, _ := os.ReadFile(file); string(recorded) == tree {
		return progress{tree}, nil
	}
	return progress{tree}, errors.Join(os.RemoveAll(stateDir), os.Mkdir(stateDir, 0o755), os.WriteFile(file, []byte(tree), 0o644))
}

func stateFile(entry, extension string) string {
	return filepath.Join(stateDir, strings.NewReplacer("/", "_", " ", "_").Replace(entry)+extension)
}

func (progress) hasPassed(entry string) bool {
	_, err := os.Stat(stateFile(entry, ".passed"))
	return err == nil
}

// record notes a pass, unless the source was edited during the run.
func (p progress) record(entry string) error {
	if tree, err := fingerprint(os.DirFS(".")); err != nil || tree != p.tree {
		return err
	}
	return os.WriteFile(stateFile(entry, ".passed"), nil, 0o644)
}
