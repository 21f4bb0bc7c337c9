package rgmanager

import (
	"sync/atomic"

	"fangnetz/internal/model/conf"
)

// parsed is a cluster.conf and its text.
type parsed struct {
	text string
	conf *conf.Config
}

// latest is what was parsed last. It is needed in each phase of an update, and by each
// manager that is made of a Snapshot; a large one takes tens of milliseconds.
var latest atomic.Pointer[parsed]

// parse reads a cluster.conf, unless it was the latest one that was read. The caller may
// not change it.
func parse(text string) (*conf.Config, error) {
	if l := latest.Load(); l != nil && l.text == text {
		return l.conf, nil
	}
	doc, err := conf.Parse("cluster.conf", []byte(text))
	if err != nil {
		return nil, err
	}
	c, _ := doc.Config()
	latest.Store(&parsed{text, c})
	return c, nil
}
