package resource

import (
	"encoding/xml"
	"fmt"
	"io"
	"slices"
	"strings"

	"fangnetz/internal/model/conf"
)

// Type is what an agent says of itself (services, "Metadata").
type Type struct {
	Name         string // unique without regard to case
	Agent        string // file name: fs.sh
	Path         string // of the program; empty: the metadata is ours, and no program is installed
	About        string // in a few words; empty: it says nothing
	MaxInstances int    // how many places may refer to one resource; 0: any number
	InitOnAdd    bool   // a group of this type is stopped everywhere once when it is new
	KillOnDelete bool   // a group of this type is stopped when it is removed; destroy_on_delete
	Parameters   []Parameter
	later        []Parameter // attributes that it takes beside them
	Actions      []Action
	Children     []ChildType
}

// Parameter is one attribute that the agent takes. The first of a type names
// the resource.
type Parameter struct {
	Name     string
	About    string // in a few words; empty: it says nothing
	Kind     conf.Kind
	Primary  bool // of a type's parameters only the first
	Unique   bool // no two resources of the type have the same value
	Required bool
	Reconfig bool // a change of it does not restart the resource
	// Inherit says which attribute of which ancestor gives the value: TYPE%NAME is
	// that of the nearest one of TYPE, NAME alone the parent's. Empty: none.
	Inherit string
	Default *string // nil: none
}

// Action is something that the agent can do.
type Action struct {
	Name     string
	Depth    int  // of status and monitor: how thorough, 0 is the least
	Timeout  int  // s; 0: none
	Interval int  // s; 0: never by itself
	Limited  bool // the time-out is the administrator's: <action timeout>
}

// ChildType is a type that may stand below this one, or may not.
type ChildType struct {
	Type        string
	Start, Stop int // level, 1 to 100; 0: none
	Forbidden   bool
}

// mounts reports whether it puts a disk on a folder.
func (t *Type) mounts() bool {
	return slices.ContainsFunc(t.Parameters, func(p Parameter) bool { return p.Name == "mountpoint" })
}

// child returns what t says of children of that type, or nil.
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

// parseMetadata reads what an agent prints. notes are what the original said of
// a type that it took, or dropped: then the type is nil. The error is for what
// is no metadata at all.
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
		if said := c.apply(&t.Actions); said != nil {
			notes = append(notes, said...)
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

// decoded reads what is not in UTF-8: RHEL's fs.sh says that it is in Latin 1.
func decoded(charset string, in io.Reader) (io.Reader, error) {
	from, err := conf.Encoding(charset)
	if err != nil {
		return nil, err
	}
	return from.NewDecoder().Reader(in), nil
}

// parameters takes the attributes over, the primary one first: it changes places
// with the first. It says why the type is dropped, or "".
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

// isOn reads a flag: a number other than 0, or a word that begins with y.
func isOn(v string) bool { return strings.HasPrefix(v, "y") || conf.Atoi(v) != 0 }

// level is 1 to 100, or 0 for none.
func level(v string) int {
	if n := conf.Atoi(v); n >= 1 && n <= 100 {
		return n
	}
	return 0
}
