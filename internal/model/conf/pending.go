package conf

import (
	"crypto/sha256"
	"fmt"
	"os"
	"slices"
	"strings"
)

// edited is the suffix of the marker file for a pending edit, which is a text that ccs has written to
// cluster.conf but not yet pushed. The marker holds the hexadecimal SHA-256 of the text, and the word
// "everywhere" if ccs has written the text to all nodes.
const edited = "-edited"

// PendingEditFile returns the path of the pending-edit marker for the cluster.conf at path.
func PendingEditFile(path string) string { return path + edited }

// ReplacedEditFile returns the path at which a pending edit is saved when another configuration overwrites
// the cluster.conf at path.
func ReplacedEditFile(path string) string { return path + "-replaced" }

// IsPendingEdit reports whether text, the content of the cluster.conf at path, is an edit that has not
// been activated.
func IsPendingEdit(path string, text []byte) bool {
	return slices.Contains(pendingEdit(path), fmt.Sprintf("%x", sha256.Sum256(text)))
}

// pendingEdit returns the space-separated fields of the PendingEditFile.
func pendingEdit(path string) []string {
	words, _ := os.ReadFile(PendingEditFile(path)) // a missing marker means no pending edit
	return strings.Fields(string(words))
}

// LostEdit returns the pending edit that would be lost by overwriting the cluster.conf at path with `next`.
// It returns nil if there is no pending edit, if ccs has written the edit to all nodes, or if `next` is
// equivalent to the edit.
func LostEdit(path string, next []byte) []byte {
	text, err := ReadFile(path)
	if err != nil || !IsPendingEdit(path, text) || slices.Contains(pendingEdit(path), "everywhere") {
		return nil
	}
	before, err := Parse(path, text)
	after, nerr := Parse(path, next)
	if err == nil && nerr == nil && len(Diff(before, after)) == 0 {
		return nil
	}
	return text
}
