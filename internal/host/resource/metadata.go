package resource

import (
	"encoding/xml"
	"fmt"
	"io"
	"slices"
	"strings"

	"fangnetz/internal/model/conf"
)

// Type is a resource type, as described by its agent's metadata (docs/dev/rhcs/services.md, "Metadata").
type Type struct {
	Name         string // unique, ignoring case
	Agent        string // file name of the agent, such as fs.sh
	Path         string // path of the agent; empty if the metadata is built in and no agent is installed
	About        string // short description; may be empty
	MaxInstances int    // how often one resource may be used in the tree; 0 means no limit
	InitOnAdd    bool   // a new top-level resource of this type is stopped once on every node
	KillOnDelete bool   // a top-level resource of this type is stopped when it is removed (destroy_on_delete)
	Parameters   []Parameter
	later        []Parameter // attributes that later RHEL 6 updates added; also accepted
	Actions      []Action
	Children     []ChildType
}

// Parameter is an attribute that the agent accepts. The first parameter of a type is the resource's name.
type Parameter struct {
	Name     string
	About    string // short description; may be empty
	Kind     conf.Kind
	Primary  bool // only the first parameter of a type can be primary
	Unique   bool // no two resources of the type may have the same value
	Required bool
	Reconfig bool // changing the value does not restart the resource
	// Inherit names the ancestor's attribute that supplies the value. TYPE%NAME means attribute NAME of
	// the nearest ancestor of type TYPE, and NAME means that attribute of the parent. Empty means no
	// inheritance.
	Inherit string
	Default *string // nil if there is no default
}

// Action is an operation that the agent supports.
type Action struct {
	Name     string
	Depth    int  // thoroughness of a status or monitor check; 0 is the lowest
	Timeout  int  // seconds; 0 means none
	Interval int  // seconds; 0 means that the action is not periodic
	Limited  bool // the administrator set the timeout with <action timeout>
}

// ChildType gives the start and stop order of children of one type, or forbids such children.
type ChildType struct {
	Type        string
	Start, Stop int // level from 1 to 100, lowest first; 0 means none
	Forbidden   bool
}

// mounts reports whether resources of the type mount a file system.
func (t *Type) mounts() bool {
	return slices.ContainsFunc(t.Parameters, func(p Parameter) bool { return p.Name == "mountpoint" })
}

// child returns t's rule for children of the named type, or nil.
func (t *Type) child(name string) *ChildType {
	for i := range t.Children {
		if t.Children[i].Type == name {
			return &t.Children[i]
		}
	}
	return nil
}

// metadata is the XML that an agent prints.
type metadata struct {
	XMLName    xml.Name
	Name       string `xml:"name,attr"`
	About      string `xml:"shortdesc"`
	Parameters []struct {
		Name     string `xml:"name,attr"`
		About    string `xml:"shortdesc"`
		Primary  string `xml:"primary,attr"`
		Unique   string `xml:"unique,attr"`
		Required string `xml:"required,attr"`
		Reconfig string `xml:"reconfig,attr"`
		Inherit  string `xml:"inherit,attr"`
		Content  struct {
			Default *string       `xml:"default,attr"`
			Type    string        `xml:"type,attr"`
			Options []conf.Option `xml:"option"`
		} `xml:"content"`
	} `xml:"parameters>parameter"`
	Actions []struct {
		Name     string  `xml:"name,attr"`
		Depth    string  `xml:"depth,attr"`
		Timeout  string  `xml:"timeout,attr"`
		Interval *string `xml:"interval,attr"`
	} `xml:"actions>action"`
	Special []struct {
		Tag        string `xml:"tag,attr"`
		Attributes struct {
			MaxInstances string  `xml:"maxinstances,attr"`
			InitOnAdd    *string `xml:"init_on_add,attr"`
			KillOnDelete *string `xml:"destroy_on_delete,attr"`
		} `xml:"attributes"`
		Children []struct {
			Type   string `xml:"type,attr"`
			Start  string `xml:"start,attr"`
			Stop   string `xml:"stop,attr"`
			Forbid string `xml:"forbid,attr"`
		} `xml:"child"`
	} `xml:"special"`
}

// parseMetadata parses the output of an agent's meta-data action. `notes` holds the messages that RHCS
// printed when it loaded or rejected the type. For a rejected type, t is nil. err is set only if the input is
// not agent metadata at all.
func parseMetadata(r io.Reader) (t *Type, notes []string, err error) {
	var m metadata
	d := xml.NewDecoder(r)
	d.CharsetReader = decoded
	if err := d.Decode(&m); err != nil {
		return nil, nil, err
	}
	if m.XMLName.Local != "resource-agent" || m.Name == "" {
		return nil, nil, fmt.Errorf("<%s name=%q> is not agent metadata; expected <resource-agent> with a name", m.XMLName.Local, m.Name)
	}
	t = &Type{Name: m.Name, About: oneLine(m.About), InitOnAdd: true, KillOnDelete: true}
	if problem := m.parameters(t); problem != "" {
		return nil, []string{problem}, nil
	}
	for _, a := range m.Actions {
		c := change{name: a.Name, timeout: seconds(&a.Timeout), interval: new(int)}
		if checks(a.Name) {
			c.depth = max(conf.Atoi(a.Depth), 0)
		}
		if a.Interval != nil {
			c.interval = new(max(*seconds(a.Interval), 1))
		}
		if output := c.apply(&t.Actions); output != nil {
			notes = append(notes, output...)
		} else {
			t.Actions = append(t.Actions, c.action())
		}
	}
	for _, s := range m.Special {
		if s.Tag != "rgmanager" {
			continue
		}
		t.MaxInstances = max(conf.Atoi(s.Attributes.MaxInstances), 0)
		t.InitOnAdd = s.Attributes.InitOnAdd == nil || isOn(*s.Attributes.InitOnAdd)
		t.KillOnDelete = s.Attributes.KillOnDelete == nil || isOn(*s.Attributes.KillOnDelete)
		for _, c := range s.Children {
			t.Children = append(t.Children, ChildType{c.Type, level(c.Start), level(c.Stop), conf.Atoi(c.Forbid) != 0})
		}
	}
	return t, notes, nil
}

// decoded converts the input from charset to UTF-8. RHEL's fs.sh declares its metadata as Latin-1.
func decoded(charset string, in io.Reader) (io.Reader, error) {
	from, err := conf.Encoding(charset)
	if err != nil {
		return nil, err
	}
	return from.NewDecoder().Reader(in), nil
}

// parameters copies the parameters to t, and swaps the primary one into the first position. It returns
// the reason why the type must be rejected, or "".
func (m *metadata) parameters(t *Type) (problem string) {
	primary := -1
	for _, p := range m.Parameters {
		if p.Name == "" {
			continue
		}
		q := Parameter{Name: p.Name, About: oneLine(p.About), Primary: isOn(p.Primary), Unique: isOn(p.Unique), Required: isOn(p.Required), Reconfig: isOn(p.Reconfig),
			Inherit: p.Inherit, Default: p.Content.Default, Kind: conf.KindOf(p.Content.Type, p.Content.Options)}
		if q.Inherit != "" {
			if q.Primary || q.Unique || q.Required {
				return "Can not inherit and be primary, unique, or required"
			}
			q.Default = nil
		}
		if q.Primary {
			if primary >= 0 {
				return "Multiple primary definitions for resource type " + t.Name
			}
			primary = len(t.Parameters)
		}
		t.Parameters = append(t.Parameters, q)
	}
	if primary > 0 {
		t.Parameters[0], t.Parameters[primary] = t.Parameters[primary], t.Parameters[0]
	}
	return ""
}

func oneLine(s string) string { return strings.Join(strings.Fields(s), " ") }

// isOn reports whether a metadata flag is set: a number other than 0, or a word that begins with y.
func isOn(v string) bool { return strings.HasPrefix(v, "y") || conf.Atoi(v) != 0 }

// level parses a start or stop level from 1 to 100. It returns 0 for any other value.
func level(v string) int {
	if n := conf.Atoi(v); n >= 1 && n <= 100 {
		return n
	}
	return 0
}
