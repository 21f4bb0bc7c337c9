package conf

import (
	"crypto/sha256"
	"fmt"
	"os"
	"slices"
	"strings"
)

// Sum identifies the text of a configuration: it is the hexadecimal SHA-256.
func Sum(text []byte) string { return fmt.Sprintf("%x", sha256.Sum256(text)) }

// PendingEditFile returns the path of the Marker for the cluster.conf at path.
func PendingEditFile(path string) string { return path + "-edited" }

// ReplacedEditFile returns the path at which an edit is saved when another configuration overwrites the cluster.conf
// at path.
func ReplacedEditFile(path string) string { return path + "-replaced" }

// LostEditFile returns the path of the file that describes such an edit, until ccs has reported it.
func LostEditFile(path string) string { return path + "-lost" }

// Marker holds the words with which ccs describes the cluster.conf that it has written last:
//
//	SUM [everywhere] base=SUM   a pending edit, which is not activated yet; ccs may have written it to all nodes
//	installed=SUM               the configuration for the next start, even if a newer one has been active
type Marker []string

// ReadMarker returns the marker of the cluster.conf at path.
func ReadMarker(path string) Marker {
	words, _ := os.ReadFile(PendingEditFile(path)) // a missing marker describes nothing
	return strings.Fields(string(words))
}

// Pending reports whether a text is a pending edit.
func (m Marker) Pending(text []byte) bool { return slices.Contains(m, Sum(text)) }

// Installed reports whether a text is meant for the next start.
func (m Marker) Installed(text []byte) bool { return slices.Contains(m, "installed="+Sum(text)) }

// Describes reports whether ccs has written a text, which is then older than the active one only on purpose.
func (m Marker) Describes(text []byte) bool { return m.Pending(text) || m.Installed(text) }

// Base returns the Sum of the configuration from which a text was derived, as far as that is known.
func (m Marker) Base(text []byte) string {
	for _, word := range m {
		if base, found := strings.CutPrefix(word, "base="); found && m.Pending(text) {
			return base
		}
	}
	return Sum(Portable(text))
}

// LostEdit returns the cluster.conf at path, and those of its changes since `active` that `next` would drop. An older
// file is no edit.
func LostEdit(path string, active, next []byte) (text []byte, lost []Change) {
	text, err := ReadFile(path)
	if err != nil || string(Portable(text)) == string(active) {
		return nil, nil
	}
	edit, err1 := Parse(path, text)
	base, err2 := Parse(path, active)
	after, err3 := Parse(path, next)
	if err1 != nil || err2 != nil || err3 != nil {
		return text, []Change{{Subject: "cluster.conf", Text: "an edit that is not well-formed"}}
	}
	marker := ReadMarker(path)
	if edit.IsOlderThan(base) && !marker.Pending(text) {
		return nil, nil
	}
	missing, made := Missing(base, edit, after), Diff(base, after)
	if marker.Pending(text) && slices.Contains(marker, "everywhere") { // its author may have continued it on another node
		return text, slices.DeleteFunc(missing, func(c Change) bool { return slices.Contains(made, c) })
	}
	return text, slices.DeleteFunc(Diff(base, edit), func(c Change) bool { return slices.Contains(made, c) && !slices.Contains(missing, c) })
}
