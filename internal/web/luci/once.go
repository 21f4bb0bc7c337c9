package luci

import (
	"net/http"
	"slices"
	"sync"
	"time"
)

// submissions remembers the results of the latest forms, so that a double click acts only once.
type submissions struct {
	mu  sync.Mutex
	all []*submission // oldest first
}

type submission struct {
	key    string
	at     time.Time
	mu     sync.Mutex // held while the form acts
	result string
}

const keptSubmissions = 200

// once calls `act`, unless the same form from the same page has had a result within `period`. It returns that result.
// An empty result means that nothing was done, so the form may act again.
func (s *submissions) once(r *http.Request, period time.Duration, act func() string) (result string, repeated bool) {
	if r.PostFormValue("once") == "" { // each page puts a new value into this field
		return act(), false
	}
	key := digest(r.URL.Path + "?" + r.PostForm.Encode())
	s.mu.Lock()
	i := slices.IndexFunc(s.all, func(o *submission) bool { return o.key == key && time.Since(o.at) < period })
	if i < 0 {
		s.all = append(s.all[max(0, len(s.all)+1-keptSubmissions):], &submission{key: key, at: time.Now()})
		i = len(s.all) - 1
	}
	first := s.all[i]
	s.mu.Unlock()
	first.mu.Lock()
	defer first.mu.Unlock()
	if first.result != "" {
		return first.result, true
	}
	first.result = act()
	return first.result, false
}
