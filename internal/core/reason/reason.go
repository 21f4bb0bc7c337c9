// Package reason represents the explanation of a decision in the replicated state.
//
// The state stores a code and its arguments, but not the wording. Two releases can therefore
// word a reason differently and still have identical states.
package reason

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
)

// Reason is either a code with arguments, or literal text such as a name or an agent's error message.
type Reason struct {
	Code Code
	Args []Reason `json:",omitempty"`
	Text string   `json:"-"`
}

// Code identifies a message. Codes and their arguments are part of the protocol.
type Code string

// messages has the message for each code. It is written only during initialization.
var messages = map[Code]string{}

// Define registers the wording of a code, in which {0} to {9} stand for the arguments.
// Only the initializer of a package-level variable may call it.
func Define(c Code, text string) Code {
	messages[c] = text
	return c
}

// Literal returns a reason that prints as text.
func Literal(text string) Reason { return Reason{Text: text} }

// New builds a reason. Arguments that are not reasons become literal text.
func New(c Code, args ...any) Reason {
	r := Reason{Code: c, Args: make([]Reason, len(args))}
	for i, arg := range args {
		switch arg := arg.(type) {
		case Reason:
			r.Args[i] = arg
		case string:
			r.Args[i] = Literal(arg)
		default:
			r.Args[i] = Literal(fmt.Sprint(arg))
		}
	}
	return r
}

// Combine returns a reason with code c and the arguments a and b. If a or b is empty, it returns the other
// one.
func Combine(c Code, a, b Reason) Reason {
	switch {
	case a.IsZero():
		return b
	case b.IsZero():
		return a
	}
	return New(c, a, b)
}

// IsZero reports whether the reason is empty.
func (r Reason) IsZero() bool { return r.Code == "" && r.Text == "" }

// String returns the wording. A code that this release does not know prints as itself.
func (r Reason) String() string {
	out, rest := r.Text, cmp.Or(messages[r.Code], string(r.Code))
	for {
		before, after, _ := strings.Cut(rest, "{")
		if out += before; len(after) < 2 {
			return out
		}
		if i := int(after[0] - '0'); i < len(r.Args) {
			out += r.Args[i].String()
		}
		rest = after[2:]
	}
}

// coded is a Reason without its methods, so that it gets the default JSON encoding.
type coded Reason

// MarshalJSON encodes literal text as a JSON string, and any other reason as an object.
func (r Reason) MarshalJSON() ([]byte, error) {
	if r.Code == "" {
		return json.Marshal(r.Text)
	}
	return json.Marshal(coded(r))
}

// UnmarshalJSON reverses MarshalJSON.
func (r *Reason) UnmarshalJSON(data []byte) error {
	if data[0] == '"' {
		return json.Unmarshal(data, &r.Text)
	}
	return json.Unmarshal(data, (*coded)(r))
}
