package resource

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"fangnetz/internal/sys/atomicfile"
)

// Journal is what was started on this node since it booted, a file for each
// group. A file is there from before the group's first agent runs until all that
// was started has been stopped with success. So it says whether the group may run
// here, with which agents and attributes whatever cluster.conf says now, and lets
// a daemon that was restarted go on.
type Journal struct {
	folder string // empty: nothing is written

	mu     sync.Mutex
	groups map[string][]*Record // by full name; each in the order of Records
	latest string               // of keepText
	disk   atomicfile.Disk
}

// Record is what is known of a place.
type Record struct {
	State State
	Undo  Call // what stops it again, with the agent and the attributes that started it
}

const (
	suffix      = ".json"
	longestName = 238 // of a file, in bytes, so that a temporary one beside it can have its name too
)

// fileName is a name as that of a file. PathEscape makes three bytes of each that is not
// ASCII: what would be too long that way keeps them.
func fileName(name string) string {
	if escaped := url.PathEscape(name); len(escaped) <= longestName {
		return escaped
	}
	return strings.NewReplacer("%", "%25", "/", "%2F").Replace(name)
}

// OpenJournal reads the journals in a folder, which has to be one that is empty
// after a boot; it is made if it is not there. Without a name nothing is written.
func OpenJournal(folder string) (*Journal, error) {
	j := &Journal{folder: folder, groups: map[string][]*Record{}}
	if folder == "" {
		return j, nil
	}
	if err := os.MkdirAll(folder, 0o700); err != nil { // attributes may be secrets
		return nil, err
	}
	files, err := os.ReadDir(folder)
	if err != nil {
		return nil, err
	}
	for _, f := range files {
		name, ok := strings.CutSuffix(f.Name(), suffix)
		if !ok {
			continue
		}
		group, err := url.PathUnescape(name)
		if err != nil {
			return nil, fmt.Errorf("journal %s: %v", f.Name(), err)
		}
		text, err := os.ReadFile(filepath.Join(folder, f.Name()))
		if err != nil {
			return nil, err
		}
		var records []*Record
		if err := json.Unmarshal(text, &records); err != nil {
			return nil, fmt.Errorf("%s: %v; stop the resources of %s manually, then remove the file", filepath.Join(folder, f.Name()), err, group)
		}
		j.groups[group] = records
	}
	return j, j.tidy(files)
}

// Groups are the full names of those of which something may run here, sorted.
func (j *Journal) Groups() []string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Sorted(maps.Keys(j.groups))
}

// Records are what may run of a group, in an order in which it can be started.
func (j *Journal) Records(group string) []Record {
	j.mu.Lock()
	defer j.mu.Unlock()
	var all []Record
	for _, r := range j.groups[group] {
		all = append(all, *r)
	}
	return all
}

// State is that of a place.
func (j *Journal) State(p *Place) State {
	j.mu.Lock()
	defer j.mu.Unlock()
	if r := j.find(p.Group().Resource.FullName(), p.Path()); r != nil {
		return r.State
	}
	return Stopped
}

// knows reports whether the place of a call may run.
func (j *Journal) knows(c Call) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.find(c.Group, c.Place) != nil
}

func (j *Journal) find(group, place string) *Record {
	for _, r := range j.groups[group] {
		if r.Undo.Place == place {
			return r
		}
	}
	return nil
}

// others returns how the other places that may run the resource of a call are stopped.
func (j *Journal) others(c Call) []Call {
	j.mu.Lock()
	defer j.mu.Unlock()
	var others []Call
	for _, records := range j.groups {
		for _, r := range records {
			if r.Undo.Resource == c.Resource && r.Undo.Place != c.Place && r.State != GivenUp {
				others = append(others, r.Undo)
			}
		}
	}
	return others
}

// holds reports whether another place runs the same thing as a call, which a stop would take
// from it. An export is the same only if its path is, and a program only if its service is:
// a script may run one for each.
func (j *Journal) holds(c Call) bool {
	part := func(c Call) string { return cmp.Or(c.attr("path"), c.attr("service_name")) }
	return slices.ContainsFunc(j.others(c), func(other Call) bool { return part(other) == part(c) })
}

// asStarted gives a stop the agent and the attributes that its place was started
// with, and says whether that worked.
func (j *Journal) asStarted(c Call) Call {
	j.mu.Lock()
	defer j.mu.Unlock()
	if r := j.find(c.Group, c.Place); r != nil {
		c.Program, c.Attrs, c.Addresses, c.Started = r.Undo.Program, r.Undo.Attrs, r.Undo.Addresses, r.Undo.Started
	}
	return c
}

// before notes a call that changes what runs, until after is called: a daemon
// that dies meanwhile finds the place failed. undo is what stops it again.
func (j *Journal) before(c, undo Call) error {
	if c.Action != "start" && c.Action != "stop" {
		return nil
	}
	return j.change(c.Group, func() {
		r := j.find(c.Group, c.Place)
		switch {
		case r != nil && c.Action == "start":
			*r = Record{Failed, undo}
		case r != nil:
			r.State = Failed
		case c.Action == "start":
			j.groups[c.Group] = append(j.groups[c.Group], &Record{Failed, undo})
		}
	})
}

// after notes what became of a call.
func (j *Journal) after(c, undo Call, worked bool) error {
	to, changes := map[string]State{"start": Started, "reconfig": Started, "stop": Stopped, "migrate": Stopped}[c.Action]
	switch {
	case !changes, !worked && c.Action != "stop": // a failed start is noted already
		return nil
	case !worked:
		to = Failed
	case to == Started:
		undo.Started = c.Action == "start" || j.asStarted(undo).Started
	}
	return j.put(undo, to)
}

// put gives a place a state. It stays Failed while something below it may run.
func (j *Journal) put(undo Call, to State) error {
	return j.change(undo.Group, func() {
		records := j.groups[undo.Group]
		below := slices.ContainsFunc(records, func(r *Record) bool { return strings.HasPrefix(r.Undo.Place, undo.Place+"/") })
		r := j.find(undo.Group, undo.Place)
		switch {
		case to == Stopped && below && r != nil:
			r.State = Failed
		case to == Stopped:
			j.groups[undo.Group] = slices.DeleteFunc(records, func(other *Record) bool { return other == r })
		case r != nil:
			*r = Record{to, undo}
		default:
			j.groups[undo.Group] = append(records, &Record{to, undo})
		}
	})
}

// seen notes that a place runs, of which that was not known for certain.
func (j *Journal) seen(p *Place) error {
	if j.State(p) != Failed {
		return nil
	}
	group := p.Group().Resource.FullName()
	return j.change(group, func() { j.find(group, p.Path()).State = Started })
}

// arrange puts the records of a group into the order of its tree. An update may start a disk
// after the script that uses it; a daemon that has only the journal stops them by that.
func (j *Journal) arrange(group *Place) error {
	turn := map[string]int{}
	var add func(p *Place)
	add = func(p *Place) {
		turn[p.Path()] = len(turn)
		for _, c := range slices.Backward(p.Ordered(Down)) {
			add(c)
		}
	}
	add(group)
	name := group.Resource.FullName()
	return j.change(name, func() {
		slices.SortStableFunc(j.groups[name], func(a, b *Record) int { return turn[a.Undo.Place] - turn[b.Undo.Place] })
	})
}

// change makes a change to a group's records, and writes them.
func (j *Journal) change(group string, do func()) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	do()
	records := j.groups[group]
	if len(records) == 0 {
		delete(j.groups, group)
	}
	if j.folder == "" {
		return nil
	}
	path := filepath.Join(j.folder, fileName(group)+suffix)
	if len(records) == 0 {
		if err := os.Remove(path); !errors.Is(err, os.ErrNotExist) {
			return err
		}
		return nil
	}
	text, err := json.Marshal(records)
	if err != nil {
		return err
	}
	return j.disk.Replace(path, text, 0o600)
}
