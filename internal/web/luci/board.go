package luci

import (
	"cmp"
	"context"
	"fmt"
	"html/template"
	"slices"
	"strings"
	"sync"
	"time"

	"fangnetz/internal/model/cluster"
)

// Above these limits the board does not fit on a screen, so the cluster is shown as a list.
const (
	maxColumns = 16
	maxLines   = 200
)

// board is the matrix on the status page, with a row for each service and a column for each node. It shows
// where each service runs, where else it may run, and why other nodes are not eligible.
type board struct {
	picture
	Columns []column
	Filter  string
	Lines   []line
	Cells   bool          // the matrix is shown; false if there are too many nodes or services
	Left    bool          // some service has left a node and is not yet running elsewhere
	Coming  bool          // some service is migrating
	List    template.HTML // the service rows (Lines), already rendered
}

// column is a node on the board.
type column struct {
	cluster.Member
	Short   string // the name without the DNS domain that all nodes share
	Class   string // CSS class
	Label   string // the state in one word
	Running int    // number of services that the node owns
	Waiting int    // number of services that wait for the node to be fenced
	Fenced  bool   // the node is waiting to be fenced
}

// Condition completes the sentence "This node is".
func (c column) Condition() string {
	return cmp.Or(map[string]string{"fencing": "waiting to be fenced", "rgmanager stopped": "online with rgmanager stopped", unknown: "in an unknown state"}[c.Label], c.Label)
}

// Lengths of the nodes' headings on the board, in characters.
const (
	shortHeading = 8  // fits into the narrowest column
	tabletRow    = 36 // the headings that fit side by side on a tablet
	desktopRow   = 84
)

// Headings returns the CSS class that turns the nodes' names upright where they would not fit side by side.
func (b board) Headings() string {
	longest := 0
	for _, c := range b.Columns {
		longest = max(longest, len(c.Short))
	}
	switch row := longest * len(b.Columns); {
	case longest <= shortHeading || row <= tabletRow:
		return ""
	case row <= desktopRow:
		return "upright-on-tablet"
	}
	return "upright"
}

// list caches the rendered service list of a large cluster, for all pages that show the same status snapshot.
type list struct {
	mu       sync.Mutex
	received time.Time // when luci received the status that html was rendered from
	seen     uint64    // feed.changes at that time
	html     template.HTML
}

func (l *list) draw(b board) (template.HTML, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.html == "" || !l.received.Equal(b.received) || l.seen != b.Seen {
		var text strings.Builder
		if err := render(&text, "lines", b); err != nil {
			return "", err
		}
		l.received, l.seen, l.html = b.received, b.Seen, template.HTML(text.String())
	}
	return l.html, nil
}

// line is a service on the board. Row is not embedded, because templates take twice as long to look up
// embedded fields.
type line struct {
	Row   row
	Short string // short name of the service's node
	Cells []cell
}

// cell is one square of the matrix. It shows whether a service runs, or may run, on one node.
type cell struct {
	Class string // CSS class: runs, target, first, next or never
	Text  string
}

// hasWords reports whether every word of a filter occurs in the fields of a row.
func hasWords(words []string, fields ...any) bool {
	return !slices.ContainsFunc(words, func(word string) bool {
		return !strings.Contains(strings.ToLower(fmt.Sprintln(fields...)), word)
	})
}

// board builds the board for the services that match a filter. `suits` returns each node's eligibility for
// each service, and is called only if the matrix fits on a screen.
func (p picture) board(filter string, suits func() map[string][]cluster.Candidate) board {
	b := board{picture: p, Columns: p.columns(), Filter: filter}
	words := strings.Fields(strings.ToLower(filter))
	rows := slices.DeleteFunc(p.rows(func(cluster.Service) bool { return true }), func(r row) bool { return !hasWords(words, r.Name, r.Label, r.Flags, r.Node) })
	slices.SortStableFunc(rows, troubleFirst)
	common := ""
	if len(b.Columns) > 0 {
		common = strings.TrimPrefix(b.Columns[0].Name, b.Columns[0].Short)
	}
	b.Cells = len(b.Columns) <= maxColumns && len(rows) <= maxLines
	var candidates map[string][]cluster.Candidate
	if b.Cells && !p.Blind {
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

// The ranks of the services on the board. An ordinary start, stop or migration does not change the rank.
const broken, waiting, ailing, well = 0, 1, 2, 3

// troubleFirst sorts the troubled services by rank, awaited node and name. The others keep their order.
func troubleFirst(a, b row) int {
	if x, y := a.rank(), b.rank(); x != y || x == well {
		return x - y
	}
	return cmp.Or(compareNatural(a.Waits, b.Waits), compareNatural(a.Name, b.Name))
}

func (r row) rank() int {
	switch {
	case r.Waits != "":
		return waiting
	case r.Class == "bad":
		return broken
	case r.Incident != nil || r.Unready || r.State == cluster.Recovering:
		return ailing
	}
	return well
}

// columns returns a column for each node. It omits the quorum device, which runs no services.
func (p picture) columns() []column {
	running, blocked := map[cluster.NodeID]int{}, map[string]int{}
	for _, s := range p.Status.Services {
		running[s.Owner]++
		blocked[p.waitsFor(s)]++
	}
	var all []column
	var names []string
	for _, m := range p.Status.Members {
		if m.QuorumDevice {
			continue
		}
		c := column{Member: m, Class: "good", Label: "online", Running: running[m.ID], Waiting: blocked[m.Name]}
		switch {
		case p.stopped() && m.Local:
			c.Class, c.Label = "off", "stopped"
		case p.stopped() || p.Blind:
			c.Class, c.Label = "off", unknown
		case p.Status.AwaitsFencing(m.ID):
			c.Class, c.Label, c.Fenced = "bad", "fencing", true
		case p.stopping && !m.Online:
			c.Class, c.Label = "off", "offline"
		case p.stopping && !m.Manager:
			c.Class, c.Label = "busy", "stopping"
		case p.rebootsByPlan(m.ID):
			c.Class, c.Label = "busy", "rebooting"
		case !m.Online:
			c.Class, c.Label = "bad", "offline"
		case m.Problem != "" || !m.Manager:
			c.Class, c.Label = "bad", "unavailable"
		case m.ManagerStopped:
			c.Class, c.Label = "busy", "rgmanager stopped"
		case m.Drained:
			c.Class, c.Label = "busy", "drained"
		}
		all, names = append(all, c), append(names, m.Name)
	}
	common := commonEnd(names)
	for i := range all {
		all[i].Short = strings.TrimSuffix(all[i].Name, common)
	}
	return all
}

// LacksNode reports whether a node of cluster.conf is offline.
func (p picture) LacksNode() bool {
	return slices.ContainsFunc(p.Status.Members, func(m cluster.Member) bool { return m.Configured && !m.Online })
}

// WaitOf returns what delays the fencing of a node, or nil.
func (p picture) WaitOf(node cluster.NodeID) *cluster.FencingWait {
	if i := slices.IndexFunc(p.Status.Fencing, func(f cluster.Fencing) bool { return f.Node == node }); i >= 0 {
		return p.Status.Fencing[i].Wait
	}
	return nil
}

// commonEnd returns the domain suffix that all names share, including its leading dot, or "" if there is
// none.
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
	return cell{v.Class, v.Text}
}

// verdict describes whether a node is eligible for a service, and why.
type verdict struct {
	cluster.Candidate
	Class string // CSS class: first, next or never
	Text  string
}

func verdictOf(c cluster.Candidate) verdict {
	v := verdict{c, "next", "eligible: " + c.Reason}
	switch {
	case c.Score == "best" && c.Reason == "":
		v.Class, v.Text = "first", "eligible"
	case c.Score == "illegal" || c.Score == "best": // "best" with a reason means that the node is currently excluded
		v.Class, v.Text = "never", "not eligible: "+c.Reason
	}
	return v
}

// suits caches each node's eligibility to run each service, for all pages.
type suits struct {
	mu    sync.Mutex
	all   map[string][]cluster.Candidate
	of    uint64 // the status change counter (feed.changes) when `all` was fetched
	after time.Time
}

// share limits the load that a repeated query puts on cmand. The pause after a query is this many times the
// query's duration, so cmand spends about 5% of its time on it.
const share = 20

// suits returns each node's eligibility to run each service. It queries cmand again after each status change,
// but returns the cached result during the pause that follows a query; see `share`.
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
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	began := time.Now()
	all, err := f.cmand.Candidates(ctx, "")
	c.after = time.Now().Add(share * time.Since(began))
	if err == nil {
		c.all, c.of = all, now
	}
	return c.all
}

// left returns the remaining time of a migration at its current rate, or "" if it is unknown.
func left(m *cluster.Migration) string {
	if d, ok := m.TimeLeft(); ok && m.Remaining > 0 {
		return d.String()
	}
	return ""
}
