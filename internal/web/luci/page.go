package luci

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"crypto/subtle"
	"embed"
	"errors"
	"fmt"
	"html/template"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/alarm"
	"fangnetz/internal/model/cluster"
)

//go:embed pages
var pageFiles embed.FS

// pages holds the templates of all pages.
var pages = template.Must(template.New("").Funcs(template.FuncMap{
	"link": link, "left": left, "word": displayName, "clock": clock, "ago": func(seconds int64) string { return clock(time.Unix(seconds, 0)) }, "mib": mib, "attempts": attempts, "count": count, "cause": cluster.FenceCause,
	"once": rand.Text, "whole": whole, "sentences": alarm.Sentences, "fault": isFault, "help": func(v cluster.Verb) string { return v.Info().Help },
}).ParseFS(pageFiles, "pages/*.html"))

// request is an HTTP request of a logged-in user.
type request struct {
	*http.Request
	site    *site
	session *session
	w       http.ResponseWriter
	notice  string // shown above the content of the page
	code    int    // HTTP status of the page; 0 means OK
}

// view is the data of the layout that surrounds each page.
type view struct {
	picture
	Title   string
	User    string
	Token   string // CSRF token for forms
	Live    bool   // the page reloads itself when the cluster state changes
	Stamp   string // see request.stamp
	Address string // the page to which a new login leads
	Again   string // the URL that a browser without JavaScript loads again
	Idle    bool   // see session.idle
	Busy    bool   // one of the user's tasks (background operations) is in progress
	Menu    []entry
	Operate bool // the user may operate services
	Admin   bool // the user may configure the cluster
	Banners []banner
	Earlier fold
	Tasks   []task // newest first
	Recent  *task  // the latest task, if it is in progress or has just ended
	Page    any
	Verdict *summary // set on the Status page
	Actions bool     // the service's actions stand beside the title

	responds bool // the status is current
}

// Drafted pairs a summary of the draft configuration with the CSRF token, for the template "draft".
func (v view) Drafted(r review) any {
	return struct {
		Token string
		Draft review
	}{v.Token, r}
}

// entry is a menu item.
type entry struct {
	Path, Name string
	Here       bool
	Wrong      int  // number of problems to show next to the item
	Critical   bool // one of them is critical
}

// menu returns the menu items that the user may see. `here` is the path of the current page. An item is
// marked as current if it links to the current page or to a parent of that page.
func menu(here string, permission wire.Permission, wrong []banner) []entry {
	all := []entry{{Path: "/", Name: "Status"}, {Path: "/vms", Name: "VMs"}, {Path: "/history", Name: "History"}, {Path: "/fencing", Name: "Fencing"}}
	if permission >= wire.Operate {
		all = append(all, entry{Path: "/whatif", Name: "What if"})
	}
	if permission >= wire.Configure {
		all = append(all, entry{Path: "/configuration", Name: "Configuration"}, entry{Path: "/doctor", Name: "Doctor"})
	}
	for _, b := range wrong {
		if b.Bad && here != "/" {
			all[0].Wrong++
			all[0].Critical = all[0].Critical || b.Critical()
		}
	}
	for i := range all {
		all[i].Here = here == all[i].Path || all[i].Path != "/" && strings.HasPrefix(here, all[i].Path+"/")
	}
	return all
}

// show renders the named template inside the common layout. `page` is the data that is specific to that
// template.
func (q *request) show(name, title string, live bool, p picture, page any) error {
	permission := q.session.may(q.Context(), q.site.now())
	v := view{picture: p, Title: title, User: q.session.user, Token: q.session.token, Live: live, Page: page,
		Operate: permission >= wire.Operate, Admin: permission >= wire.Configure, Banners: banners(p, q.site.now(), title),
		Actions: name == "service" && permission >= wire.Operate, responds: p.responding(q.site.now())}
	v.Menu = menu(q.URL.Path, permission, v.Banners)
	v.Stamp, v.Address, v.Idle = q.stamp(p), "/", q.session.idle()
	if q.Method == http.MethodGet {
		query := q.URL.Query()
		query.Set("auto", "1")
		v.Address, v.Again = q.URL.RequestURI(), q.URL.Path+"?"+query.Encode()
	}
	q.session.mu.Lock()
	for _, t := range q.session.tasks {
		v.Tasks = append([]task{*t}, v.Tasks...)
	}
	q.session.mu.Unlock()
	q.w.Header().Set("Content-Type", "text/html; charset=utf-8")
	if name != "status" {
		v.Banners = bannersOf(v.Banners, title)
	}
	if q.notice != "" {
		v.Banners = append(v.Banners, banner{Text: q.notice})
	}
	v.foldPast()
	if name == "status" {
		v.summarize()
	}
	if len(v.Tasks) > 0 && name != "tasks" && (v.Tasks[0].Ended.IsZero() || q.site.now().Sub(v.Tasks[0].Ended) < shown) {
		v.Recent = &v.Tasks[0]
	}
	if t := v.Recent; t != nil && t.What == shutdownTask && !t.Failed && p.Planned() {
		v.Recent = nil // the banner of the planned stop says the same
	}
	v.Busy = slices.ContainsFunc(v.Tasks, func(t task) bool { return t.Ended.IsZero() })
	// Only GET pages reload themselves, because a reload would lose the form data of a POST.
	v.Live = (live || v.Busy) && q.Method == http.MethodGet
	q.w.WriteHeader(cmp.Or(q.code, http.StatusOK))
	return render(q.w, name, v)
}

// stamp returns a text that changes whenever the live pages must be loaded again.
func (q *request) stamp(p picture) string {
	return fmt.Sprint(q.session.began.UnixNano(), p.Seen, q.session.idle(), p.responding(q.site.now()))
}

// shown is the time for which the result of a finished task stays visible on all pages.
const shown = 2 * time.Minute

// render writes a complete page. If the template fails, it writes nothing and returns the error.
func render(w io.Writer, name string, data any) error {
	var b bytes.Buffer
	if err := pages.ExecuteTemplate(&b, name, data); err != nil {
		return err
	}
	w.Write(b.Bytes()) // fails only if the browser has disconnected
	return nil
}

// fail shows an error as a page.
func (q *request) fail(status int, text string) {
	q.code = status
	p, _ := q.site.feed.now(q.Context())
	if q.show("problem", failureTitle(status), false, p, text) != nil {
		io.WriteString(q.w, "luci cannot display this page")
	}
}

// failureTitle returns the title of an error page.
func failureTitle(status int) string {
	switch status {
	case http.StatusBadRequest, http.StatusConflict:
		return "Nothing was done"
	case http.StatusForbidden:
		return "Permission denied"
	case http.StatusNotFound:
		return "Not found"
	}
	return "The request failed"
}

func (q *request) redirect(to string) { http.Redirect(q.w, q.Request, to, http.StatusSeeOther) }

// problem is an error message for the user, with an HTTP status.
type problem struct {
	status int
	text   string
}

func (p problem) Error() string { return p.text }

// statusOf returns the HTTP status for an error.
func statusOf(err error) int {
	if p, ok := errors.AsType[problem](err); ok {
		return p.status
	}
	if r, ok := errors.AsType[*wire.Refusal](err); ok {
		switch r.Code {
		case wire.Denied:
			return http.StatusForbidden
		case wire.TooMany:
			return http.StatusServiceUnavailable
		}
	}
	return http.StatusBadGateway
}

// same compares two secrets in constant time. An empty secret never matches.
func same(a, b string) bool { return a != "" && subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }

// link returns path with a query built from name-value pairs. It escapes them and omits empty values.
func link(path string, pairs ...string) string {
	query := url.Values{}
	for i := 0; i+1 < len(pairs); i += 2 {
		if pairs[i+1] != "" {
			query.Set(pairs[i], pairs[i+1])
		}
	}
	return path + "?" + query.Encode()
}

// clock formats a time with this host's time zone. It omits the date if that is today.
func clock(t time.Time) string {
	if t.Unix() <= 0 {
		return "–"
	}
	if now := time.Now(); t.Format(time.DateOnly) == now.Format(time.DateOnly) {
		return t.Format(time.TimeOnly + " MST")
	}
	return t.Format(time.DateTime + " MST")
}

// hyphenated matches a word that a browser would break at a hyphen.
var hyphenated = regexp.MustCompile(`\S*\w-\w\S*`)

// longWord is the length from which a word may not fit on a phone.
const longWord = 28

// whole escapes a text, and marks its hyphenated words so that they stay on one line. A host name that is wider
// than the line breaks before its DNS domain, or after its user.
func whole(value any) template.HTML {
	const open, end = `<span class="whole">`, "</span>"
	return template.HTML(hyphenated.ReplaceAllStringFunc(template.HTMLEscapeString(fmt.Sprint(value)), func(word string) string {
		if host, domain, _ := strings.Cut(word, "."); len(word) >= longWord && domain != "" {
			word = open + strings.Replace(host, "@", "@"+end+open, 1) + end + open + "." + domain + end
		}
		return open + word + end
	}))
}

// count formats a number with a noun in the singular or plural.
func count(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}

func mib(bytes any) string {
	switch n := bytes.(type) {
	case uint64:
		return fmt.Sprintf("%d MiB", n>>20)
	case float64:
		return fmt.Sprintf("%.0f MiB", n/(1<<20))
	}
	return "?"
}

// NodeName returns the name of a node, or "none" for ID 0.
func (p picture) NodeName(id cluster.NodeID) string {
	if id == 0 {
		return "none"
	}
	return p.Status.NodeName(id, "node "+id.String())
}

// member finds a node by its name.
func (p picture) member(name string) (cluster.Member, error) {
	for _, m := range p.Status.Members {
		if m.Name == name && !m.QuorumDevice {
			return m, nil
		}
	}
	return cluster.Member{}, problem{http.StatusNotFound, fmt.Sprintf("Node %q does not exist.", name)}
}

// find looks a service up by its full name.
func (p picture) find(name string) (cluster.Service, error) {
	for _, s := range p.Status.Services {
		if s.Name == name {
			return s, nil
		}
	}
	for _, s := range p.Status.Services {
		if formLineBreaks.Replace(s.Name) == name {
			return s, nil
		}
	}
	return cluster.Service{}, problem{http.StatusNotFound, fmt.Sprintf("Service %q does not exist.", name)}
}

// migration returns the running migration of a service, or nil.
func (p picture) migration(service string) *cluster.Migration {
	for _, m := range p.Migrations {
		if m.Service == service {
			return &m
		}
	}
	return nil
}

// formLineBreaks converts all line breaks to CRLF, as a browser does when it submits a form.
var formLineBreaks = strings.NewReplacer("\r\n", "\r\n", "\r", "\r\n", "\n", "\r\n")
