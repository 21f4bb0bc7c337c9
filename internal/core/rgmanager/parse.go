package rgmanager

import (
	"sync/atomic"

	"fangnetz/internal/model/conf"
)

// parsed pairs the text of a cluster.conf with its parsed form.
type parsed struct {
	text string
	conf *conf.Config
}

// latest caches the most recently parsed configuration. Each phase of an update and each manager restored
// from a Snapshot needs it, and parsing a large file takes tens of milliseconds.
var latest atomic.Pointer[parsed]

// parse parses the text of a cluster.conf, or returns the cached result. The caller must not modify the
// result.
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
