package fence

import (
	"bytes"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/proc"
)

// Metadata is what an agent says of itself (`AGENT -o metadata`). Its methods
// take nil for an agent without metadata.
type Metadata struct {
	About      string      // in a few words
	Parameters []Parameter // in the agent's order
	Actions    []Action
	Default    string // the action without an attribute: reboot, or off
}

// Parameter is an attribute that the agent knows.
type Parameter struct {
	Name       string
	Obsoletes  string // its old name, if it has one
	Deprecated bool   // it is an old name
	Type       string // string, boolean, integer, second, select
	Default    string
	About      string
	Required   bool
	Options    []conf.Option // of a select
}

// Action is what the agent can do.
type Action struct {
	Name      string
	Automatic bool // of on: it undoes off, and belongs to a node's start
	OnTarget  bool // of on: the node itself must run it
}

// parameter returns the attribute of that name, nil if the agent has none.
// Agents take - for _, and _ for -.
func (m *Metadata) parameter(name string) *Parameter {
	if m == nil {
		return nil
	}
	plain := func(s string) string { return strings.ReplaceAll(s, "-", "_") }
	i := slices.IndexFunc(m.Parameters, func(p Parameter) bool { return p.Name == name })
	if i < 0 {
		i = slices.IndexFunc(m.Parameters, func(p Parameter) bool { return plain(p.Name) == plain(name) })
	}
	if i < 0 {
		return nil
	}
	return &m.Parameters[i]
}

// action returns the action of that name, the zero Action if there is none.
func (m *Metadata) action(name string) Action {
	if m != nil {
		for _, a := range m.Actions {
			if a.Name == name {
				return a
			}
		}
	}
	return Action{}
}

// Fabric reports whether the agent cuts a node off from its storage or network
// and leaves it running: off is its default, and on undoes it.
func (m *Metadata) Fabric() bool {
	return m != nil && (m.Default == "off" || m.action("on").Automatic) && m.action("on").Name != ""
}

// unlistedNames are names of RHEL 4 to 6 that agents dropped without a word in
// their metadata, and what stands for them where the agent does not know the old
// name, knows the new one, and is not given it besides.
var unlistedNames = map[string]string{
	"blade":       "plug",          // fence_bladecenter
	"hostname":    "ip",            // fence_ilo
	"ipaddress":   "ip",            // fence_wti
	"modulename":  "plug",          // fence_drac5
	"module_name": "plug",          // fence_drac5
	"partition":   "plug",          // fence_lpar
	"telnet_port": "ipport",        // fence_rsb
	"timeout":     "power_timeout", // fence_ipmilan
	"udpport":     "ipport",        // agents that speak SNMP
	"uuid":        "plug",          // fence_vmware_soap; a plug may be a UUID
}

// currentName is the name under which the agent takes an attribute. given tells
// what other names there are.
func (m *Metadata) currentName(key string, given func(names ...string) bool) string {
	if m == nil || m.parameter(key) != nil && !m.parameter(key).Deprecated {
		return key
	}
	for _, p := range m.Parameters {
		if p.Obsoletes == key {
			return p.Name
		}
	}
	if p := m.parameter(unlistedNames[key]); m.parameter(key) == nil && p != nil && !given(p.Name, p.Obsoletes) {
		return p.Name
	}
	return key
}

// translate gives attributes the names that the agent knows. RHEL 5's option is
// action, and nothing beside an action.
func (m *Metadata) translate(attrs []conf.Attr) []conf.Attr {
	given := func(names ...string) bool {
		return slices.ContainsFunc(attrs, func(a conf.Attr) bool { return slices.Contains(names, a.Key) })
	}
	var out []conf.Attr
	for _, a := range attrs {
		switch {
		case a.Key == "option" && m.parameter("option") != nil && m.parameter("action") == nil: // an agent of that time
		case a.Key == "option" && given("action"):
			continue
		case a.Key == "option":
			a.Key = "action"
		default:
			a.Key = m.currentName(a.Key, given)
		}
		out = append(out, a)
	}
	return out
}

// file is one state of an agent's file.
type file struct {
	path     string
	modified time.Time
	size     int64
}

// metadataTime bounds one run for metadata.
const metadataTime = 10 * time.Second

// Metadata asks an agent, until it has answered once for each state of its file:
// one that fails, as in an upgrade, may do better next time. The error wraps
// ErrNotInstalled when there is no such agent.
//
// A program without the word metadata in it, and not made with the fence agents'
// library, is not asked: it might take no notice of its arguments, and act.
func (f *Fencer) Metadata(ctx context.Context, agent string) (*Metadata, error) {
	path, err := find(agent, f.folders())
	if err != nil {
		return nil, err
	}
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, metadataTime, fmt.Errorf("timed out after %v", metadataTime))
	defer cancel()
	key := file{path, info.ModTime(), info.Size()}
	defer f.turn(ctx, key)()
	if known, ok := f.known.Load(key); ok {
		return known.(*Metadata), nil
	}
	meta, err := f.ask(ctx, path)
	if err != nil {
		return nil, fmt.Errorf("agent %s has no metadata: %w", agent, err)
	}
	f.known.Store(key, meta)
	return meta, nil
}

// metadata returns Metadata for the lines of one node: it asks an agent once, even
// one that does not answer.
func (f *Fencer) metadata(ctx context.Context) func(agent string) (*Metadata, error) {
	return askOnce(func(agent string) (*Metadata, error) { return f.Metadata(ctx, agent) })
}

// askOnce returns meta, which is called once for each agent.
func askOnce(meta func(agent string) (*Metadata, error)) func(agent string) (*Metadata, error) {
	type answer struct {
		meta *Metadata
		err  error
	}
	asked := map[string]answer{}
	return func(agent string) (*Metadata, error) {
		a, ok := asked[agent]
		if !ok {
			a.meta, a.err = meta(agent)
			asked[agent] = a
		}
		return a.meta, a.err
	}
}

// starved reports whether this process had no room for the agent: that says
// nothing of it, and passes.
func starved(err error) bool {
	for _, none := range []error{syscall.EMFILE, syscall.ENFILE, syscall.EAGAIN, syscall.ENOMEM} {
		if errors.Is(err, none) {
			return true
		}
	}
	return false
}

// ask runs an agent for its metadata.
func (f *Fencer) ask(ctx context.Context, path string) (*Metadata, error) {
	described, err := describesItself(path)
	if err != nil {
		return nil, err
	}
	if !described {
		return nil, errors.New("the program does not appear to support -o metadata")
	}
	out := proc.Head(1 << 20)
	if err := f.execute(ctx, path, []string{"-o", "metadata"}, "action=metadata\n", nil, out); err != nil {
		return nil, err
	}
	return parseMetadata([]byte(out.String()))
}

// describesItself reports whether a program seems to know what metadata are.
func describesItself(path string) (bool, error) {
	r, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer r.Close()
	text, err := io.ReadAll(io.LimitReader(r, 4<<20))
	return bytes.Contains(text, []byte("metadata")) || bytes.Contains(text, []byte("from fencing import")), err
}

// parseMetadata reads what an agent printed.
func parseMetadata(text []byte) (*Metadata, error) {
	var doc struct {
		About      string `xml:"shortdesc,attr"`
		Parameters []struct {
			Name       string `xml:"name,attr"`
			Obsoletes  string `xml:"obsoletes,attr"`
			Deprecated string `xml:"deprecated,attr"`
			Required   string `xml:"required,attr"`
			About      string `xml:"shortdesc"`
			Content    struct {
				Type    string        `xml:"type,attr"`
				Default string        `xml:"default,attr"`
				Options []conf.Option `xml:"option"`
			} `xml:"content"`
		} `xml:"parameters>parameter"`
		Actions []struct {
			Name      string `xml:"name,attr"`
			Automatic string `xml:"automatic,attr"`
			OnTarget  string `xml:"on_target,attr"`
		} `xml:"actions>action"`
	}
	if err := xml.Unmarshal(text, &doc); err != nil {
		return nil, err
	}
	plain := func(s string) string { return strings.Join(strings.Fields(s), " ") }
	m := &Metadata{About: plain(doc.About), Default: "reboot"}
	for _, p := range doc.Parameters {
		m.Parameters = append(m.Parameters, Parameter{p.Name, p.Obsoletes, p.Deprecated == "1", p.Content.Type, p.Content.Default, plain(p.About), p.Required == "1", p.Content.Options})
		if p.Name == "action" && p.Content.Default != "" {
			m.Default = strings.ToLower(p.Content.Default)
		}
	}
	for _, a := range doc.Actions {
		m.Actions = append(m.Actions, Action{a.Name, a.Automatic == "1", a.OnTarget == "1"})
	}
	if len(m.Parameters) == 0 || len(m.Actions) == 0 {
		return nil, errors.New("the output lists no parameters or no actions")
	}
	return m, nil
}
