package hypervisor

import (
	"os"
	"path/filepath"
	"sync"

	"fangnetz/internal/model/cluster"
)

// startMarks knows the starts that libvirtd has not answered. An empty file for each tells the next cmand of this boot.
type startMarks struct {
	dir string // empty if nothing is stored

	mu        sync.Mutex
	open      map[string]int  // calls of this process, by VM
	inherited map[string]bool // from an earlier cmand
}

func openStartMarks(dir string) *startMarks {
	s := &startMarks{dir: dir, open: map[string]int{}, inherited: map[string]bool{}}
	entries, _ := os.ReadDir(dir) // it exists only after the first start
	for _, e := range entries {
		s.inherited[e.Name()] = true
	}
	return s
}

// begin marks a start until `answered` is called. After an error, only this process knows of the start.
func (s *startMarks) begin(name string) (answered func(), err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open[name]++
	if s.dir != "" {
		if err = os.MkdirAll(s.dir, 0o700); err == nil {
			err = os.WriteFile(filepath.Join(s.dir, name), nil, 0o600)
		}
	}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.open[name]--
		s.tidy(name)
	}, err
}

func (s *startMarks) unanswered(name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.open[name] > 0 || s.inherited[name]
}

// listed ends the starts of an earlier cmand, once libvirtd lists its VMs and is not working on them.
func (s *startMarks) listed(vms []cluster.VM) {
	s.mu.Lock()
	defer s.mu.Unlock()
	starting := map[string]bool{}
	for _, m := range vms {
		starting[m.Name] = m.InTransition()
	}
	for name := range s.inherited {
		if !starting[name] {
			delete(s.inherited, name)
			s.tidy(name)
		}
	}
}

func (s *startMarks) tidy(name string) {
	if s.open[name] > 0 || s.inherited[name] {
		return
	}
	if delete(s.open, name); s.dir != "" {
		os.Remove(filepath.Join(s.dir, name)) // a mark that remains only makes the next cmand careful
	}
}
