package rgmanager

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
)

// reason explains a decision in the replicated state. It is a code with arguments, formatted on
// output, or literal text such as a name or an agent's error message.
type reason struct {
	Code code
	Args []reason `json:",omitempty"`
	Text string   `json:"-"`
}

// code identifies a message in reasontext.go.
type code string

// wording has the message for each code. {0} to {9} stand for the arguments.
var wording = map[code]string{}

func define(c code, text string) code {
	wording[c] = text
	return c
}

func literal(text string) reason { return reason{Text: text} }

// because builds a reason. Arguments that are not reasons become literal text.
func (m *Manager) because(c code, args ...any) reason {
	r := reason{Code: c, Args: make([]reason, len(args))}
	for i, arg := range args {
		switch arg := arg.(type) {
		case reason:
			r.Args[i] = arg
		case string:
			r.Args[i] = literal(arg)
		default:
			r.Args[i] = literal(fmt.Sprint(arg))
		}
	}
	return r
}

// combine joins two reasons, either of which may be empty.
func (m *Manager) combine(c code, a, b reason) reason {
	switch {
	case a.IsZero():
		return b
	case b.IsZero():
		return a
	}
	return m.because(c, a, b)
}

// addReason appends to the reasons that the history shows for a job.
func (m *Manager) addReason(j *job, r reason) {
	j.Why = m.combine(whyAnd, j.Why, r)
	j.Why.Text = shorten(j.Why.Text)
}

func (r reason) IsZero() bool { return r.Code == "" && r.Text == "" }

func (r reason) String() string {
	out, rest := r.Text, cmp.Or(wording[r.Code], string(r.Code))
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

// codedReason is a reason with the default JSON encoding. Literal text is a JSON string.
type codedReason reason

func (r reason) MarshalJSON() ([]byte, error) {
	if r.Code == "" {
		return json.Marshal(r.Text)
	}
	return json.Marshal(codedReason(r))
}

func (r *reason) UnmarshalJSON(data []byte) error {
	if data[0] == '"' {
		return json.Unmarshal(data, &r.Text)
	}
	return json.Unmarshal(data, (*codedReason)(r))
}
