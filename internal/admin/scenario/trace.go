package scenario

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/beevik/etree"

	"fangnetz/internal/model/cluster"
)

const (
	maxTraceNodes   = 32
	maxTraceCPUs    = 1 << 14
	maxTraceMemory  = 1 << 30
	maxTraceSeconds = 366 * 24 * 3600
)

// Trace is a cluster and the CPU demand of its VMs over time. cmand-simulate(8) describes the format.
type Trace struct {
	Step   int          `json:"step_s"`
	Nodes  []TraceNode  `json:"nodes"`
	VMs    []TraceVM    `json:"vms"`
	Events []TraceEvent `json:"events"`
}

// TraceNode is a node of a Trace.
type TraceNode struct {
	Name string `json:"name"`
	cluster.Size
}

// TraceVM is a VM of a Trace. CPU has its demand for each step, in percent of its vCPUs.
type TraceVM struct {
	Name   string       `json:"name"`
	VCPUs  int          `json:"vcpus"`
	Memory cluster.MiB  `json:"memory_mib"`
	Node   string       `json:"node"`
	CPU    []percentage `json:"cpu"`
}

// percentage is NaN for a value that is no number, so that a gap (null) does not count as idle time.
type percentage float64

func (d *percentage) UnmarshalJSON(text []byte) error {
	percent, err := strconv.ParseFloat(string(text), 64)
	if err != nil {
		percent = math.NaN()
	}
	*d = percentage(percent)
	return nil
}

// TraceEvent is the failure or the return of a node.
type TraceEvent struct {
	At   int    `json:"at_s"`
	Down string `json:"down,omitempty"`
	Up   string `json:"up,omitempty"`
}

// traceError is a wrong value in a field of a trace, or in an element of that field.
type traceError struct {
	field string
	index int
	error
}

// ParseTrace reads and checks a trace. An error begins with the line number.
func ParseTrace(data []byte) (*Trace, error) {
	data = bytes.TrimPrefix(data, []byte("\ufeff"))
	var t Trace
	var offset int64
	err := json.Unmarshal(data, &t)
	if e, ok := errors.AsType[*json.SyntaxError](err); ok {
		offset, err = e.Offset, fmt.Errorf("the trace is not valid JSON: %v", e)
	} else if e, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		offset, err = e.Offset, fmt.Errorf("%s has a value of the wrong type: %s", cmp.Or(e.Field, "the trace"), e.Value)
	} else if e := t.check(); e != nil {
		offset, err = e.locate(data), e.error
	}
	if err != nil {
		return nil, fmt.Errorf("line %d: %v", 1+bytes.Count(data[:min(offset, int64(len(data)))], []byte("\n")), err)
	}
	return &t, nil
}

// locate returns the offset of the wrong value in valid JSON, or 0 if its field is missing.
func (e *traceError) locate(data []byte) int64 {
	d := json.NewDecoder(bytes.NewReader(data))
	var value json.RawMessage
	for d.Token(); d.More(); d.Decode(&value) {
		if key, _ := d.Token(); key != e.field {
			continue
		}
		value = nil
		if open, _ := d.Token(); open == json.Delim('[') {
			for i := 0; i <= e.index && d.More(); i++ {
				d.Decode(&value)
			}
		}
		return d.InputOffset() - int64(len(value))
	}
	return 0
}

func (t *Trace) check() *traceError {
	if err := within("step_s", t.Step, 1, 86400); err != nil {
		return &traceError{"step_s", 0, err}
	}
	if err := within("the number of nodes", len(t.Nodes), 1, maxTraceNodes); err != nil {
		return &traceError{"nodes", 0, err}
	}
	if len(t.VMs) == 0 {
		return &traceError{"vms", 0, errors.New("the trace has no VM")}
	}
	up, vms := map[string]bool{}, map[string]bool{}
	for i, n := range t.Nodes {
		if err := cmp.Or(newName(n.Name, up), within("cpus", n.CPUs, 1, maxTraceCPUs), within("memory_mib", n.Memory, 1, maxTraceMemory)); err != nil {
			return &traceError{"nodes", i, fmt.Errorf("node %q: %v", n.Name, err)}
		}
	}
	for i, vm := range t.VMs {
		if err := cmp.Or(newName(vm.Name, vms), t.checkVM(vm)); err != nil {
			return &traceError{"vms", i, fmt.Errorf("VM %q: %v", vm.Name, err)}
		}
	}
	earliest := 0
	for i, e := range t.Events {
		name, err := e.Down+e.Up, within("at_s", e.At, 0, maxTraceSeconds)
		switch {
		case i > 0 && e.At < earliest:
			err = fmt.Errorf("it follows an event at %d s: expected the order of time", earliest)
		case (e.Down == "") == (e.Up == ""):
			err = errors.New("expected either down or up")
		case t.nodeID(name) == 0:
			err = fmt.Errorf("unknown node %q", name)
		case up[name] == (e.Up != ""):
			err = fmt.Errorf("%s is already in that state", name)
		}
		if err != nil {
			return &traceError{"events", i, fmt.Errorf("event at %d s: %v", e.At, err)}
		}
		up[name], earliest = e.Up != "", e.At
	}
	return nil
}

func (t *Trace) checkVM(vm TraceVM) error {
	if t.nodeID(vm.Node) == 0 {
		return fmt.Errorf("unknown node %q", vm.Node)
	}
	if first := t.VMs[0]; len(vm.CPU) != len(first.CPU) {
		return fmt.Errorf("cpu has %d values, but that of %s has %d", len(vm.CPU), first.Name, len(first.CPU))
	}
	if i := slices.IndexFunc(vm.CPU, func(d percentage) bool { return math.IsNaN(float64(d)) }); i >= 0 {
		return fmt.Errorf("value %d of cpu is not a number", i+1)
	}
	if i := slices.IndexFunc(vm.CPU, func(percent percentage) bool { return percent < 0 || percent > 100 }); i >= 0 {
		return fmt.Errorf("value %d of cpu is %v: expected 0 to 100", i+1, vm.CPU[i])
	}
	return cmp.Or(within("vcpus", vm.VCPUs, 1, maxTraceCPUs), within("memory_mib", vm.Memory, 1, maxTraceMemory),
		within("the number of values in cpu", len(vm.CPU), 1, maxTraceSeconds/t.Step))
}

func within[N int | cluster.MiB](what string, n, least, most N) error {
	if n < least || n > most {
		return fmt.Errorf("%s is %d: expected %d to %d", what, n, least, most)
	}
	return nil
}

// newName adds a name to those seen. A name is one word of the output.
func newName(name string, seen map[string]bool) error {
	switch {
	case name == "" || strings.ContainsFunc(name, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) }):
		return errors.New("expected a name without spaces or control characters")
	case seen[name]:
		return errors.New("the name is used twice")
	}
	seen[name] = true
	return nil
}

// nodeID returns the position of a node, counted from 1, or 0.
func (t *Trace) nodeID(name string) cluster.NodeID {
	return cluster.NodeID(1 + slices.IndexFunc(t.Nodes, func(n TraceNode) bool { return n.Name == name }))
}

// config returns the cluster.conf of the trace. Nodes and VMs are numbered, so that any name is possible.
func (t *Trace) config(mode string) (string, error) {
	add := func(parent *etree.Element, tag string, attrs ...string) *etree.Element {
		e := parent.CreateElement(tag)
		for pair := range slices.Chunk(attrs, 2) {
			e.CreateAttr(pair[0], pair[1])
		}
		return e
	}
	doc := etree.NewDocument()
	root := add(&doc.Element, "cluster", "name", "trace", "config_version", "1")
	if len(t.Nodes) == 2 {
		add(root, "cman", "two_node", "1", "expected_votes", "1")
	}
	nodes := add(root, "clusternodes")
	for i := range t.Nodes {
		id := strconv.Itoa(i + 1)
		fence := add(add(nodes, "clusternode", "name", "node"+id, "nodeid", id), "fence")
		add(add(fence, "method", "name", "power"), "device", "name", "pdu", "port", id)
	}
	add(add(root, "fencedevices"), "fencedevice", "name", "pdu", "agent", "fence_apc")
	rm := add(root, "rm", "balance", mode, "placement", "memory", "memory_reserve", "0", "max_starts", strconv.Itoa(len(t.VMs)))
	for i := range t.VMs {
		add(rm, "vm", "name", strconv.Itoa(i))
	}
	return doc.WriteToString()
}
