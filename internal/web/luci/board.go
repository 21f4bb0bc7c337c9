package luci

import (
	"context"
	"fmt"
	"html/template"
	"slices"
	"strings"
	"sync"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
)

// A larger cluster is shown as a list: no screen holds the board.
const (
	maxColumns = 16
	maxLines   = 200
)

// board is who runs what, where else it may run, and why not: services down, nodes
// across.
type board struct {
	picture
	Columns []column
	Filter  string
	Lines   []line
	Cells   bool          // else the nodes are too many, or the services
	Left    bool          // a service was somewhere, and is not yet elsewhere
	Coming  bool          // one is on its way
	List    template.HTML // the lines, drawn already
}

// column is a node.
type column struct {
	cluster.Member
	Short   string // its name without what all have in common
	Class   string // for its colour
	Word    string // how it is
	Running int    // services
	Fenced  bool   // or will be
}

// list is a long list as it was drawn last, for all pages that show the same picture.
type list struct {
	mu    sync.Mutex
	heard time.Time // what it was drawn from
	html  template.HTML
}

func (l *list) draw(b board) (template.HTML, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.html == "" || !l.heard.Equal(b.heard) {
		var text strings.Builder
		if err := render(&text, "lines", b); err != nil {
			return "", err
		}
		l.heard, l.html = b.heard, template.HTML(text.String())
	}
	return l.html, nil
}

// line is a service. Neither is embedded: a template takes twice as long to find what
// is.
type line struct {
	Row   row
	Short string // the node's name
	Cells []cell
}

// cell says what a node is to a service.
type cell struct {
	Class string // runs, target, first, next, never
	Words string
}

// hasWords reports whether every word of a filter occurs in the fields of a row.
func hasWords(words []string, fields ...any) bool {
	return !slices.ContainsFunc(words, func(word string) bool {
		return !strings.Contains(strings.ToLower(fmt.Sprintln(fields...)), word)
	})
}

// board draws the services that match a filter. It calls suits only if they fit on a screen.
func (p picture) board(filter string, suits func() map[string][]cluster.Candidate) board {
	b := board{picture: p, Columns: p.columns(), Filter: filter}
	words := strings.Fields(strings.ToLower(filter))
	rows := slices.DeleteFunc(p.rows(func(cluster.Service) bool { return true }), func(r row) bool { return !hasWords(words, r.Name, r.State, r.Flags, r.Node) })
	common := ""
	if len(b.Columns) > 0 {
		common = strings.TrimPrefix(b.Columns[0].Name, b.Columns[0].Short)
	}
	b.Cells = len(b.Columns) <= maxColumns && len(rows) <= maxLines
	var candidates map[string][]cluster.Candidate
	if b.Cells {
		candidates = suits()
	}
	for _, r := range rows {
		l := line{Row: r, Short: strings.TrimSuffix(r.Node, common)}
		if b.Cells {
			for _, c := range b.Columns {
				one := r.cell(c.Member, candidates[r.Name])
				b.Left, b.Coming = b.Left || strings.HasPrefix(one.Class, "runs last"), b.Coming || one.Class == "target"
				l.Cells = append(l.Cells, one)
			}
		}
		b.Lines = append(b.Lines, l)
	}
	return b
}

// columns are the nodes; a quorum device runs nothing.
func (p picture) columns() []column {
	running := map[cluster.NodeID]int{}
	for _, s := range p.Status.Services {
		running[s.Owner]++
	}
	var all []column
	var names []string
	for _, m := range p.Status.Members {
		if m.QuorumDevice {
			continue
		}
		c := column{Member: m, Class: "good", Word: "online", Running: running[m.ID]}
		switch {
		case p.Status.AwaitsFencing(m.ID):
			c.Class, c.Word, c.Fenced = "bad", "fencing", true
		case !m.Online:
			c.Class, c.Word = "bad", "offline"
		case m.Problem != "" || !m.Manager:
			c.Class, c.Word = "bad", "unavailable"
		case m.Drained:
			c.Class, c.Word = "busy", "drained"
		}
		all, names = append(all, c), append(names, m.Name)
	}
	common := commonEnd(names)
	for i := range all {
		all[i].Short = strings.TrimSuffix(all[i].Name, common)
	}
	return all
}

// commonEnd is the domain that all names end with, with its dot; empty: they have none.
func commonEnd(names []string) string {
	if len(names) == 0 {
		return ""
	}
	_, end, dotted := strings.Cut(names[0], ".")
	for dotted && slices.ContainsFunc(names, func(n string) bool { return !strings.HasSuffix(n, "."+end) }) {
		_, end, dotted = strings.Cut(end, ".")
	}
	if !dotted {
		return ""
	}
	return "." + end
}

func (r row) cell(m cluster.Member, suits []cluster.Candidate) cell {
	if r.Owner == m.ID || r.DuplicateOn.Has(m.ID) {
		return cell{"runs " + r.Class, r.State.String() + " here"}
	}
	if r.LastOwner == m.ID && (r.Waits != "" || r.State == cluster.Failed) {
		return cell{"runs last " + r.Class, "may still be running here"}
	}
	if r.Owner == 0 && r.LastOwner == m.ID && r.Class == "busy" {
		return cell{"runs last " + r.Class, "last ran here, now " + r.State.String()}
	}
	if r.Migration != nil && r.Migration.To == m.ID {
		return cell{"target", "migrating here"}
	}
	if i := slices.IndexFunc(r.NotReady, func(n cluster.NotReady) bool { return n.Node == m.ID }); i >= 0 {
		return cell{"never", "not ready: " + r.NotReady[i].Reason}
	}
	i := slices.IndexFunc(suits, func(c cluster.Candidate) bool { return c.Node == m.ID })
	if i < 0 {
		return cell{}
	}
	v := verdictOf(suits[i])
	return cell{v.Class, v.Words}
}

// verdict is what speaks for or against a node, in words.
type verdict struct {
	cluster.Candidate
	Class string // first, next, never
	Words string
}

func verdictOf(c cluster.Candidate) verdict {
	v := verdict{c, "next", "eligible: " + c.Reason}
	switch {
	case c.Score == "best" && c.Reason == "":
		v.Class, v.Words = "first", "eligible"
	case c.Score == "illegal" || c.Score == "best": // best, but something keeps it away now
		v.Class, v.Words = "never", "not eligible: "+c.Reason
	}
	return v
}

// suits keeps where services may run, for all pages.
type suits struct {
	mu    sync.Mutex
	all   map[string][]cluster.Candidate
	of    uint64 // the change that they were asked after
	after time.Time
}

// share is how little of cmand's time goes into that: a 20th.
const share = 20

// suits are where services may run, as cmand said after the latest change, or a while
// before when that costs much.
func (f *feed) suits(ctx context.Context) map[string][]cluster.Candidate {
	f.mu.Lock()
	now, silent := f.changes, f.err != nil
	f.mu.Unlock()
	c := &f.candidates
	c.mu.Lock()
	defer c.mu.Unlock()
	if silent || c.of == now && c.all != nil || time.Now().Before(c.after) {
		return c.all
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	began := time.Now()
	all, err := f.cmand.Candidates(ctx, "")
	c.after = time.Now().Add(share * time.Since(began))
	if err == nil {
		c.all, c.of = all, now
	}
	return c.all
}

// left is how long a migration will take at its present rate; empty: it is not known.
func left(m *wire.Migration) string {
	if d, ok := m.TimeLeft(); ok && m.Remaining > 0 {
		return d.String()
	}
	return ""
}

// Summary says in a line how all stands.
func (b board) Summary() string {
	online, running := 0, 0
	for _, c := range b.Columns {
		if c.Online {
			online++
		}
	}
	for _, s := range b.Status.Services {
		if s.State == cluster.Started {
			running++
		}
	}
	return fmt.Sprintf("%d of %d nodes are online, %d of %d services are running.", online, len(b.Columns), running, len(b.Status.Services))
}
