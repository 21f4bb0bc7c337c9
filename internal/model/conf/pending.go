package conf

import (
	"crypto/sha256"
	"fmt"
	"os"
	"slices"
	"strings"
)

// edited ends the name of the file that says which text ccs has left in cluster.conf, to
// be pushed later: it has the SHA-256 of the text in hexadecimal digits, and the word
// everywhere when ccs has left the text on all nodes.
const edited = "-edited"

// PendingEditFile is that file for the cluster.conf at path.
func PendingEditFile(path string) string { return path + edited }

// ReplacedEditFile is where an edit is kept that was in the cluster.conf at path when
// another configuration took its place.
func ReplacedEditFile(path string) string { return path + "-replaced" }

// IsPendingEdit reports whether text, which is that of the cluster.conf at path, is an edit
// that has not been activated.
func IsPendingEdit(path string, text []byte) bool {
	return slices.Contains(pendingEdit(path), fmt.Sprintf("%x", sha256.Sum256(text)))
}

// pendingEdit are the words of the PendingEditFile.
func pendingEdit(path string) []string {
	words, _ := os.ReadFile(PendingEditFile(path)) // without one there is no edit
	return strings.Fields(string(words))
}

// LostEdit returns the edit that waits in the cluster.conf at path, and in no other node's,
// when next is about to take its place and means something else; else nil.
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
