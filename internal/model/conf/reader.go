package conf

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/beevik/etree"
)

// reader converts XML elements to a Config and collects their faults.
type reader struct {
	d      *Document
	faults Faults
	set    settings // the defaults
}

// warn records a warning at attribute key of an element, or at the element itself if key is empty or missing.
// The methods refuse and unstartable do the same with the severities Error and Unpushable.
func (r *reader) warn(e *etree.Element, key, format string, args ...any) {
	r.fault(Warning, e, key, format, args...)
}

// ignore records the warning that the value of an attribute is not used as it is written.
func (r *reader) ignore(e *etree.Element, key, format string, args ...any) {
	r.warn(e, key, format, args...)
	r.faults[len(r.faults)-1].Ignored = true
}

// replace records the warning that `used` takes the place of an attribute's value.
func (r *reader) replace(e *etree.Element, key, used, format string, args ...any) {
	problem := fmt.Sprintf(format, args...)
	r.ignore(e, key, "%s; using %s", problem, used)
	r.faults[len(r.faults)-1].Problem = problem
}

func (r *reader) refuse(e *etree.Element, key, format string, args ...any) {
	r.fault(Error, e, key, format, args...)
}

func (r *reader) unstartable(e *etree.Element, key, format string, args ...any) {
	r.fault(Unpushable, e, key, format, args...)
}

func (r *reader) fault(severity Severity, e *etree.Element, key, format string, args ...any) {
	f := Fault{File: r.d.file, Severity: severity, Message: fmt.Sprintf(format, args...)}
	if t := r.d.tags[e]; t != nil {
		off := t.off
		for _, a := range t.attrs {
			if a.key == key {
				off = a.off
			}
		}
		f.Line, f.Column = r.d.lines.at(off)
	}
	r.faults = append(r.faults, f)
}

// one returns the first child with the given name, or nil. It warns that any further such children are
// ignored.
func (r *reader) one(parent *etree.Element, name string) *etree.Element {
	if parent == nil {
		return nil
	}
	all := parent.SelectElements(name)
	if len(all) == 0 {
		return nil
	}
	for _, e := range all[1:] {
		r.warn(e, "", "duplicate <%s>: only the first is used", name)
	}
	return all[0]
}

// all returns the children with the given name. It returns nil if parent is nil.
func all(parent *etree.Element, name string) []*etree.Element {
	if parent == nil {
		return nil
	}
	return parent.SelectElements(name)
}

// attr returns an attribute's value and reports whether the attribute exists.
func attr(e *etree.Element, key string) (string, bool) {
	if e == nil {
		return "", false
	}
	if a := e.SelectAttr(key); a != nil {
		return a.Value, true
	}
	return "", false
}

// The following methods set *to if e has the attribute, and otherwise leave the default in place.

// text reads a string. An empty value is ignored.
func (r *reader) text(e *etree.Element, key string, to *string) {
	if v, _ := attr(e, key); v != "" {
		*to = v
	}
}

// number reads an integer with atoi and reports whether the attribute exists.
func (r *reader) number(e *etree.Element, key string, to *int) bool {
	v, ok := attr(e, key)
	if !ok {
		return false
	}
	*to = atoi(v)
	if !isNumber(v) {
		r.replace(e, key, strconv.Itoa(*to), "%s %q is not a number", key, v)
	}
	return true
}

// flag reads a number as a boolean: any value other than 0 is true.
func (r *reader) flag(e *etree.Element, key string, to *bool) {
	n := 0
	if r.number(e, key, &n) {
		*to = n != 0
	}
}

// yes reads a boolean with the spellings that the resource agents accept.
func (r *reader) yes(e *etree.Element, key string, to *bool) {
	if v, _ := attr(e, key); v != "" {
		*to = IsYes(v)
		r.expect(e, key, YesNo)
	}
}

// expect warns if an attribute's value is not of the given kind.
func (r *reader) expect(e *etree.Element, key string, kind Kind) {
	v, _ := attr(e, key)
	if problem := kind.Mismatch(key, v); problem != "" {
		r.ignore(e, key, "%s", problem)
	}
}

// onlyWords checks a boolean for which RHCS accepts only the given words as true. It warns about a value that
// is neither one of them nor a spelling of false.
func (r *reader) onlyWords(e *etree.Element, key string, words ...string) {
	if v, ok := attr(e, key); ok && !IsNo(v) && !slices.Contains(words, v) {
		r.ignore(e, key, "%s %q is treated as no: expected %s or no", key, v, strings.Join(words, ", "))
	}
}

// ticks reads a duration that is written as a number of the given unit. A number below `least` is ignored
// with a warning.
func (r *reader) ticks(e *etree.Element, key string, unit time.Duration, least int, to *time.Duration) {
	if v, ok := attr(e, key); ok && !isNumber(v) && atoi(v) < least {
		r.ignore(e, key, "%s %q is ignored: expected a number without a unit, at least %d", key, v, least)
		return
	}
	n := 0
	if !r.number(e, key, &n) {
		return
	}
	if n < least {
		r.ignore(e, key, "%s %d is ignored: expected at least %d", key, n, least)
		return
	}
	*to = time.Duration(n) * unit
}

// wholeSeconds reads a number of seconds. Unlike ticks, it rejects "2m" instead of reading it as 2 s.
func (r *reader) wholeSeconds(e *etree.Element, key string, to *time.Duration) {
	if v, ok := attr(e, key); ok && !isNumber(v) {
		r.ignore(e, key, "%s %q is ignored: expected a number of seconds without a unit", key, v)
		return
	}
	r.ticks(e, key, time.Second, 0, to)
}

// span reads a duration that may have a unit.
func (r *reader) span(e *etree.Element, key string, to *time.Duration) {
	v, ok := attr(e, key)
	if !ok {
		return
	}
	r.expect(e, key, Time)
	*to = Duration(v)
}
