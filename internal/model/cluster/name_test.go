package cluster

import (
	"strings"
	"testing"
)

func TestResolveNode(t *testing.T) {
	const site = "host1-cluster.example.com host10-cluster.example.com db.east.example.com db.west.example.com web web-old 10.0.0.1"
	for typed, want := range map[string]string{
		"HOST1-cluster.example.com": "host1-cluster.example.com", "host1-cluster": "host1-cluster.example.com",
		"host1": "host1-cluster.example.com", "host1.example.com": "host1-cluster.example.com", "host10": "host10-cluster.example.com",
		"db.east": "db.east.example.com", "web": "web", "web.example.com": "web", "10.0.0.1": "10.0.0.1",
		"db": "", "host": "", "host12": "", "host1.example.org": "", "": "", "10": "", "10.0.0": "",
	} {
		if got, err := ResolveNode(strings.Fields(site), typed); got != want || (err != nil) != (want == "") {
			t.Errorf("ResolveNode(%q) = %q, %v; want %q", typed, got, err, want)
		}
	}
}

func TestFindService(t *testing.T) {
	st := Status{Services: []Service{{Name: "vm:a"}, {Name: "vm:b"}, {Name: "service:b"}}}
	for typed, want := range map[string]string{"a": "vm:a", "b": "service:b", "c": "service:c", "service:a": "service:a"} {
		if got := st.FindService(typed); got != want {
			t.Errorf("FindService(%q) = %s; want %s", typed, got, want)
		}
	}
}
