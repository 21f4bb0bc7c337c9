package domxml

import (
	"cmp"
	"encoding/xml"
)

// Pool is the definition of a storage pool.
type Pool struct {
	Type   string `xml:"type,attr"`
	Name   string `xml:"name"`
	Source string `xml:"source>name"` // the volume group of a logical pool
	Path   string `xml:"target>path"`
}

// ParsePool parses a pool definition. It returns the zero Pool if the definition is invalid.
func ParsePool(definition string) (p Pool) {
	if xml.Unmarshal([]byte(definition), &p) != nil {
		return Pool{}
	}
	return p
}

// Device returns the device path of a volume in a logical pool.
func (p Pool) Device(volume string) string { return "/dev/" + p.Source + "/" + volume }

// ParsePoolFile is ParsePool for libvirt's own files. That of an active pool has an outer element.
func ParsePoolFile(text string) Pool {
	var state struct {
		Pool Pool `xml:"pool"`
	}
	if xml.Unmarshal([]byte(text), &state) != nil {
		return Pool{}
	}
	return cmp.Or(state.Pool, ParsePool(text))
}
