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

// Metadata is an agent's description of itself, from `AGENT -o metadata`. Its methods accept a nil
// receiver, which means an agent without metadata.
type Metadata struct {
	About      string      // short description
	Parameters []Parameter // in the agent's order
	Actions    []Action
	Default    string // the default action: reboot or off
}

// Parameter is an attribute that the agent accepts.
type Parameter struct {
	Name       string
	Obsoletes  string // the parameter's old name, if it has one
	Deprecated bool   // Name is an old name of another parameter
	Type       string // string, boolean, integer, second, select
	Default    string
	About      string
	Required   bool
	Options    []conf.Option // allowed values if Type is select
}

// Action is an operation that the agent supports.
type Action struct {
	Name      string
	Automatic bool // set if this "on" action reverses "off", and should run when a node starts
	OnTarget  bool // set if this "on" action must run on the node that is being unfenced
}

// parameter returns the parameter with the given name, or nil if the agent has none. Like the agents, it
// treats - and _ as equal.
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

// action returns the action with the given name, or the zero Action if there is none.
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

// Fabric reports whether the agent does fabric fencing: it disconnects a node from its storage or
// network, and leaves the node running. Such an agent has an "on" action that reverses "off", and either
// defaults to "off" or marks "on" as automatic.
func (m *Metadata) Fabric() bool {
	return m != nil && (m.Default == "off" || m.action("on").Automatic) && m.action("on").Name != ""
}

// unlistedNames maps parameter names of RHEL 4 to 6 to their replacements, for the renames that agents do
// not list in their metadata. A replacement is used only if the agent does not know the old name, knows
// the new one, and the new one is not already set.
var unlistedNames = map[string]string{
	"blade":       "plug",          // fence_bladecenter
	"hostname":    "ip",            // fence_ilo
	"ipaddress":   "ip",            // fence_wti
	"modulename":  "plug",          // fence_drac5
	"module_name": "plug",          // fence_drac5
	"partition":   "plug",          // fence_lpar
	"telnet_port": "ipport",        // fence_rsb
	"timeout":     "power_timeout", // fence_ipmilan
	"udpport":     "ipport",        // agents that use SNMP
	"uuid":        "plug",          // fence_vmware_soap; a plug may be a UUID
}

// currentName returns the name under which the agent accepts the attribute key. `given` reports whether the
// same device sets any of the names passed to it.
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

// translate renames attributes to the names that the agent accepts. The RHEL 5 attribute "option" becomes
// "action", or is dropped if "action" is also set.
func (m *Metadata) translate(attrs []conf.Attr) []conf.Attr {
	given := func(names ...string) bool {
		return slices.ContainsFunc(attrs, func(a conf.Attr) bool { return slices.Contains(names, a.Key) })
	}
	var out []conf.Attr
	for _, a := range attrs {
		switch {
		case a.Key == "option" && m.parameter("option") != nil && m.parameter("action") == nil:
			// A RHEL 5 agent knows only "option", so the name is kept.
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

// file identifies one version of an agent's executable.
type file struct {
	path     string
	modified time.Time
	size     int64
}

// metadataTime is the timeout for reading an agent's metadata. Some agents need over ten seconds to load on an
// overloaded host, and without metadata their old attribute names are not translated.
const metadataTime = 30 * time.Second

// Metadata runs an agent to get its metadata. A successful result is cached until the agent's file
// changes. Failures are not cached, because they can be temporary, for example during an upgrade. The
// error wraps ErrNotInstalled if the agent does not exist.
//
// A program that neither contains the word "metadata" nor imports the fence agents' library is not run. Such
// a program might ignore its arguments and perform its default action.
func (f *Fencer) Metadata(ctx context.Context, agent string) (*Metadata, error) {
	path, err := find(agent, f.searchPath())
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

// metadata returns a function that calls Metadata at most once for each agent, even if the call fails. It
// is meant for one pass over the fence devices of one node.
func (f *Fencer) metadata(ctx context.Context) func(agent string) (*Metadata, error) {
	return askOnce(func(agent string) (*Metadata, error) { return f.Metadata(ctx, agent) })
}

// askOnce wraps meta with a cache, so that meta is called once for each agent.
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

// starved reports whether err means that the system ran out of file descriptors, processes or memory.
// Such an error is temporary, and is not the agent's fault.
func starved(err error) bool {
	for _, none := range []error{syscall.EMFILE, syscall.ENFILE, syscall.EAGAIN, syscall.ENOMEM} {
		if errors.Is(err, none) {
			return true
		}
	}
	return false
}

// ask runs the agent at path and parses its metadata.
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
	return parseMetadata([]byte(out.Raw()))
}

// describesItself reports whether a program appears to support -o metadata, judging by its content.
func describesItself(path string) (bool, error) {
	r, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer r.Close()
	text, err := io.ReadAll(io.LimitReader(r, 4<<20))
	return bytes.Contains(text, []byte("metadata")) || bytes.Contains(text, []byte("from fencing import")), err
}

// parseMetadata parses the XML that an agent prints for -o metadata.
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
