package conf

import (
	"encoding/xml"
	"fmt"
	"regexp"
	"strings"
)

// entityMark delimits the name of a DTD-defined entity while the text is in memory. It is the highest
// Unicode code point, a noncharacter that does not occur in text.
const entityMark = "\U0010FFFF"

// markNumber matches a numeric character reference to entityMark.
var markNumber = regexp.MustCompile(`&#(0*1114111|x0*10[Ff]{4});`)

const (
	maxEntityDepth = 40      // as in libxml2
	maxEntityBytes = 8 << 20 // for all references of a file together, including the nested ones
)

var (
	characterReference = regexp.MustCompile(`&#\w+;`)
	anyReference       = regexp.MustCompile(`&#?[\w.:-]+;`)
)

// entities holds the entities that the file's DTD defines, by name.
type entities map[string]*entity

type entity struct {
	literal  string // as declared
	value    string // valid if resolved is set
	resolved bool
}

// resolve computes the value of each entity that a text with entityMarks refers to. If that fails, it returns the
// offset of the reference.
func (es entities) resolve(text string) (offset int, err error) {
	r := entityResolver{entities: es}
	for i, part := range strings.Split(text, entityMark) {
		if i%2 == 1 {
			if r.value(part, 0); r.err != nil {
				return offset - len(entityMark), fmt.Errorf("cannot expand &%s;: %w", part, r.err)
			}
		}
		offset += len(part) + len(entityMark)
	}
	return 0, nil
}

// expand replaces entity names between entityMarks with the entities' values. Edit has refused a text for which
// that fails.
func (es entities) expand(s string) string {
	r, parts := entityResolver{entities: es}, strings.Split(s, entityMark)
	for i := 1; i < len(parts); i += 2 {
		parts[i] = r.value(parts[i], 0)
	}
	return strings.Join(parts, "")
}

// entityResolver expands references until the first error.
type entityResolver struct {
	entities entities
	bytes    int
	err      error
}

// value returns what a reference means in an attribute. Character references are decoded twice: in the
// declaration, and where the entity is used (XML 1.0, 4.5 and 3.3.3).
func (r *entityResolver) value(name string, depth int) string {
	e := r.entities[name]
	switch {
	case r.err != nil:
		return ""
	case e == nil:
		return r.builtIn("&" + name + ";")
	case depth > maxEntityDepth:
		r.err = fmt.Errorf("an entity refers to itself, or is nested more than %d deep", maxEntityDepth)
		return ""
	case !e.resolved:
		text := blanks.Replace(characterReference.ReplaceAllStringFunc(e.literal, r.builtIn))
		e.value = anyReference.ReplaceAllStringFunc(text, func(ref string) string { return r.value(ref[1:len(ref)-1], depth+1) })
		e.resolved = r.err == nil
	}
	if r.bytes += len(e.value); r.bytes > maxEntityBytes {
		r.err = fmt.Errorf("the file's entities exceed %d bytes", maxEntityBytes)
		return ""
	}
	return e.value
}

// builtIn decodes a reference that needs no DTD.
func (r *entityResolver) builtIn(ref string) (text string) {
	if xml.Unmarshal([]byte("<a>"+ref+"</a>"), &text) != nil {
		r.err = fmt.Errorf("%s is not defined", ref)
	}
	return text
}
