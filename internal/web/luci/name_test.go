package luci

import (
	"testing"

	"fangnetz/internal/model/cluster"
)

// Browsers submit every line break in a form as CRLF.
func TestServiceNameWithALineBreak(t *testing.T) {
	var p picture
	p.Status.Services = []cluster.Service{{Name: "service:two\nlines"}}
	if s, err := p.find("service:two\r\nlines"); err != nil || s.Name != "service:two\nlines" {
		t.Errorf("find = %q, %v", s.Name, err)
	}
}
