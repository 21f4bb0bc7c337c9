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

// Journal records the resources that were started on this node since it booted, in one file per group. The
// file exists from before the group's first agent runs until every started resource has been stopped
// successfully. The file therefore shows whether the group may be running here, and with which agents and
// attributes, regardless of the current cluster.conf. A restarted daemon continues from the journal.
type Journal struct {
	dir string // directory of the files; if empty, nothing is written

	mu     sync.Mutex
	groups map[string][]*Record // keyed by the group's full name; in a valid start order
	latest string               // the cluster.conf text that keepText last wrote
	disk   atomicfile.Disk
}

// Record is the journal entry for one TreeNode.
type Record struct {
	State State
	Undo  Call // stops the TreeNode, using the agent and attributes that it was started with
}

const (
	suffix      = ".json"
	longestName = 238 // bytes; leaves room for the longer name of a temporary file
)

// fileName escapes a name for use as a file name. PathEscape turns each non-ASCII byte into three bytes.
// If the result would be too long, only % and / are escaped.
func fileName(name string) string {
	if escaped := url.PathEscape(name); len(escaped) <= longestName {
		return escaped
	}
	return strings.NewReplacer("%", "%25", "/", "%2F").Replace(name)
}

// OpenJournal reads the journal in the given directory, and creates the directory if necessary. A reboot must
// clear the directory, as it does below /run. If folder is "", the journal is kept only in memory.
func OpenJournal(dir string) (*Journal, error) {
	j := &Journal{dir: dir, groups: map[string][]*Record{}}
	if dir == "" {
		return j, nil
	}
	// The directory is private, because attributes may contain secrets.
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	files, err := os.ReadDir(dir)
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
		text, err := os.ReadFile(filepath.Join(dir, f.Name()))
		if err != nil {
			return nil, err
		}
		var records []*Record
		if err := json.Unmarshal(text, &records); err != nil {
			return nil, fmt.Errorf("%s: %v; stop the resources of %s manually, then remove the file", filepath.Join(dir, f.Name()), err, group)
		}
		j.groups[group] = records
	}
	return j, j.tidy(files)
}

// Groups returns the sorted full names of the groups that may have running resources on this node.
func (j *Journal) Groups() []string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Sorted(maps.Keys(j.groups))
}

// Records returns the records of a group's TreeNodes that may be running, in a valid start order.
func (j *Journal) Records(group string) []Record {
	j.mu.Lock()
	defer j.mu.Unlock()
	var all []Record
	for _, r := range j.groups[group] {
		all = append(all, *r)
	}
	return all
}

// State returns the state of a TreeNode. A TreeNode without a record is Stopped.
func (j *Journal) State(p *TreeNode) State {
	j.mu.Lock()
	defer j.mu.Unlock()
	if r := j.find(p.Group().Resource.FullName(), p.Path()); r != nil {
		return r.State
	}
	return Stopped
}

// knows reports whether the journal has a record for the TreeNode of a call.
func (j *Journal) knows(c Call) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.find(c.Group, c.Path) != nil
}

func (j *Journal) find(group, path string) *Record {
	for _, r := range j.groups[group] {
		if r.Undo.Path == path {
			return r
		}
	}
	return nil
}

// others returns the stop calls of the other TreeNodes that may be running the same resource as c.
func (j *Journal) others(c Call) []Call {
	j.mu.Lock()
	defer j.mu.Unlock()
	var others []Call
	for _, records := range j.groups {
		for _, r := range records {
			if r.Undo.Resource == c.Resource && r.Undo.Path != c.Path && r.State != GivenUp {
				others = append(others, r.Undo)
			}
		}
	}
	return others
}

// holds reports whether another TreeNode uses the same instance of the resource as c, so that a stop would
// affect that TreeNode too. Two exports are the same instance only if their paths are equal. Two programs
// are the same only if their service names are equal, because a script may run one instance per service.
func (j *Journal) holds(c Call) bool {
	part := func(c Call) string { return cmp.Or(c.attr("path"), c.attr("service_name")) }
	return slices.ContainsFunc(j.others(c), func(other Call) bool { return part(other) == part(c) })
}

// asStarted returns the stop call c with the agent, attributes and addresses that its TreeNode was started
// with. It sets Started if that start succeeded.
func (j *Journal) asStarted(c Call) Call {
	j.mu.Lock()
	defer j.mu.Unlock()
	if r := j.find(c.Group, c.Path); r != nil {
		c.Program, c.Attrs, c.Addresses, c.Started = r.Undo.Program, r.Undo.Attrs, r.Undo.Addresses, r.Undo.Started
	}
	return c
}

// before is called ahead of each agent call. For a start or stop, it records the TreeNode as Failed.
// Journal.after later replaces that state with the result, so if the daemon dies in between, the next daemon
// finds the TreeNode Failed. `undo` is the call that stops the TreeNode.
func (j *Journal) before(c, undo Call) error {
	if c.Action != "start" && c.Action != "stop" {
		return nil
	}
	return j.change(c.Group, func() {
		r := j.find(c.Group, c.Path)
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

// after is called once an agent call has returned, and records its result.
func (j *Journal) after(c, undo Call, worked bool) error {
	to, changes := map[string]State{"start": Started, "reconfig": Started, "stop": Stopped, "migrate": Stopped}[c.Action]
	switch {
	case !changes, !worked && c.Action != "stop":
		// The state stays as it is. In the case of a failed start, Journal.before has already recorded
		// Failed.
		return nil
	case !worked:
		to = Failed
	case to == Started:
		undo.Started = c.Action == "start" || j.asStarted(undo).Started
	}
	return j.put(undo, to)
}

// put sets the state of a TreeNode. A stopped TreeNode is recorded as Failed while any of its descendants may
// be running.
func (j *Journal) put(undo Call, to State) error {
	return j.change(undo.Group, func() {
		records := j.groups[undo.Group]
		below := slices.ContainsFunc(records, func(r *Record) bool { return strings.HasPrefix(r.Undo.Path, undo.Path+"/") })
		r := j.find(undo.Group, undo.Path)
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

// seen changes the state of a TreeNode from Failed to Started, after a check has found it running.
func (j *Journal) seen(p *TreeNode) error {
	if j.State(p) != Failed {
		return nil
	}
	group := p.Group().Resource.FullName()
	return j.change(group, func() { j.find(group, p.Path()).State = Started })
}

// arrange sorts the records of a group in the order of its tree. An update may start a file system after
// the script that uses it, and a daemon that has only the journal stops resources in reverse record
// order.
func (j *Journal) arrange(group *TreeNode) error {
	turn := map[string]int{}
	var add func(p *TreeNode)
	add = func(p *TreeNode) {
		turn[p.Path()] = len(turn)
		for _, c := range slices.Backward(p.Ordered(Down)) {
			add(c)
		}
	}
	add(group)
	name := group.Resource.FullName()
	return j.change(name, func() {
		slices.SortStableFunc(j.groups[name], func(a, b *Record) int { return turn[a.Undo.Path] - turn[b.Undo.Path] })
	})
}

// change applies a modification to a group's records, and then writes the records to the group's file.
func (j *Journal) change(group string, do func()) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	do()
	records := j.groups[group]
	if len(records) == 0 {
		delete(j.groups, group)
	}
	if j.dir == "" {
		return nil
	}
	path := filepath.Join(j.dir, fileName(group)+suffix)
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
