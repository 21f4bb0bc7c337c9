package domxml

import "encoding/xml"

// Queue describes how QEMU handles the requests of a <disk>.
type Queue struct {
	Type   string `xml:"type,attr"`
	Driver struct {
		IO string `xml:"io,attr"` // threads, native or io_uring; empty means threads
	} `xml:"driver"`
	Target struct {
		Dev string `xml:"dev,attr"`
	} `xml:"target"`
	Alias struct {
		Name string `xml:"name,attr"` // identifies the disk in libvirt's events
	} `xml:"alias"`
	Limits *struct {
		BytesPerSecond uint64 `xml:"total_bytes_sec"`
	} `xml:"iotune"`
	Source Source `xml:"source"`
}

// Asynchronous reports whether no thread of QEMU waits for a request to the disk.
func (q Queue) Asynchronous() bool {
	return q.Type == "network" || q.Source.Mode == "direct" || q.Driver.IO != "" && q.Driver.IO != "threads"
}

// QueuesOf returns the disks in the XML of a running domain. It returns nil if the XML is malformed.
func QueuesOf(live string) []Queue {
	var domain struct {
		Disks []Queue `xml:"devices>disk"`
	}
	if xml.Unmarshal([]byte(live), &domain) != nil {
		return nil
	}
	return domain.Disks
}
