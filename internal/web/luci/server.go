package luci

import (
	"context"
	"crypto/rand"
	"embed"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"fangnetz/internal/web/login"
)

//go:embed assets
var assets embed.FS

// Limits on requests. Sizes are in bytes.
const (
	maxForm        = 64 << 10
	maxConfig      = 16 << 20
	maxCredentials = 1 << 10 // the part of a login form that is reserved for its own fields
	maxName        = 256     // user name length; limited because the names of failed logins stay in memory
	maxStreams     = 500     // consoles
	maxHis         = 5       // consoles per session
	replyTime      = 30 * time.Second
)

const contentPolicy = "default-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'"

// site is luci's web server.
type site struct {
	open     func(ctx context.Context, user, password, code, address string) (name string, a account, err error)
	feed     *feed
	sessions sessions
	delays   delays
	logins   submissions
	agents   agents
	log      *slog.Logger
	now      func() time.Time
	bodyTime time.Duration // timeout for reading a request
	// consoleTime is the interval at which an open console checks its user's permission.
	consoleTime time.Duration

	streams atomic.Int32
	tasks   sync.WaitGroup
	ending  context.Context // context of the process, for tasks that outlive their requests
}

func newSite(ctx context.Context, f *feed, log *slog.Logger, open func(context.Context, string, string, string, string) (string, account, error)) *site {
	return &site{open: open, feed: f, log: log, now: time.Now, bodyTime: 30 * time.Second, consoleTime: 10 * time.Second, ending: ctx,
		sessions: sessions{all: map[string]*session{}, now: time.Now},
		delays:   delays{failed: map[string]*failures{}, now: time.Now}}
}

// handler serves all pages. A GET changes nothing. A POST needs the session's CSRF token and must not come
// from another site.
func (s *site) handler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /assets/{file}", http.FileServerFS(assets))
	mux.Handle("GET /assets/novnc/", http.FileServerFS(assets))
	mux.HandleFunc("GET /login", s.askLogin)
	mux.HandleFunc("POST /login", s.login)
	mux.HandleFunc("POST /logout", s.logout)
	mux.HandleFunc("GET /seen", s.seen)
	mux.HandleFunc("GET /console/socket", s.consoleSocket)
	for path, show := range map[string]func(*request) error{
		"GET /{$}":     (*request).status,
		"GET /service": (*request).service,
		"GET /node":    (*request).node,
		"GET /try":     (*request).try,
		"GET /history": (*request).history,
		"GET /fencing": (*request).fencing,
		"GET /tasks":   (*request).tasks,
		"GET /doctor":  (*request).doctor,

		"GET /vms":        (*request).guests,
		"GET /screenshot": (*request).screenshot,
		"GET /shutdown":   (*request).shutdownGuide,
		"POST /try":       (*request).try, // a selection of VMs is too long for a URL
		"POST /protect":   (*request).protect,
		"GET /release":    (*request).confirmRelease,
		"POST /release":   (*request).release,
		"POST /shutdown":  (*request).shutdown,
		"GET /reboot":     (*request).previewReboot,
		"GET /reboot/log": (*request).hookLog,
		"POST /reboot":    (*request).reboot,

		"GET /configuration":          (*request).configuration,
		"GET /configuration/element":  (*request).element,
		"GET /configuration/text":     (*request).text,
		"GET /configuration/review":   (*request).review,
		"POST /configuration/element": (*request).save,
		"POST /configuration/remove":  (*request).remove,
		"POST /configuration/text":    (*request).write,
		"POST /configuration/back":    (*request).back,
		"POST /configuration/discard": (*request).discard,
		"POST /configuration/push":    (*request).push,

		"GET /console":         (*request).console,
		"GET /console/viewers": (*request).viewers,

		"GET /whatif":   (*request).whatIf,
		"POST /examine": (*request).examine,

		"POST /act":      (*request).act,
		"POST /abort":    (*request).abort,
		"POST /rehearse": (*request).checkFenceDevices,
		"POST /leave":    (*request).leave,
		"POST /ack":      (*request).acknowledge,
		"POST /fence":    (*request).fence,
	} {
		mux.HandleFunc(path, s.page(show))
	}
	return s.guard(http.NewCrossOriginProtection().Handler(mux))
}

// guard sets the security headers of all responses, and limits the size and duration of each request.
func (s *site) guard(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", contentPolicy)
		h.Set("Cache-Control", "no-store")
		h.Set("Referrer-Policy", "same-origin")
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Strict-Transport-Security", "max-age=31536000")
		limit := int64(maxForm)
		if r.URL.Path == "/configuration/text" {
			limit = maxConfig
		}
		r.Body = http.MaxBytesReader(w, r.Body, limit)
		rc := http.NewResponseController(w)
		now := time.Now()
		if errors.Join(rc.SetReadDeadline(now.Add(s.bodyTime)), rc.SetWriteDeadline(now.Add(s.bodyTime+replyTime))) != nil {
			http.Error(w, "cannot set the connection timeout", http.StatusInternalServerError)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// editors maps the paths of the forms that hold typed text to the function that shows such a form again, with the
// reason why it was not saved.
var editors = map[string]func(*request, error) error{
	"/configuration/text":    (*request).returnText,
	"/configuration/element": (*request).showElement,
}

// page wraps a handler that requires a login. It leads users who are not logged in to the login page.
func (s *site) page(show func(*request) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		automatic := r.Header.Get("Luci-Refresh") != "" || r.Header.Get("Sec-Fetch-Dest") == "image" || r.URL.Query().Has("auto")
		found := s.sessions.of(r, !automatic)
		if automatic {
			found = s.sessions.watching(r, r.URL.Path)
		}
		if r.Method == http.MethodPost {
			found = s.sessions.recheck(found)
		}
		if found == nil {
			s.requireLogin(w, r)
			return
		}
		q := &request{Request: r, site: s, session: found, w: w}
		if r.Method == http.MethodPost {
			if err := r.ParseForm(); err != nil {
				q.fail(http.StatusBadRequest, "The form cannot be read: "+err.Error())
				return
			}
			if !same(r.PostForm.Get("token"), found.token) {
				s.log.Warn("rejected a form with a missing or invalid CSRF token", "user", found.user, "address", r.RemoteAddr, "path", r.URL.Path)
				q.refuse(errOtherSession)
				return
			}
		}
		next, repeated := found.forms.once(r, login.Lifetime, func() string {
			if err := show(q); err != nil {
				q.refuse(err)
			}
			return w.Header().Get("Location") // a form that has acted redirects to its result
		})
		if repeated {
			q.redirect(next)
		}
	}
}

var errOtherSession = problem{http.StatusForbidden, "This form belongs to an earlier session, so nothing was done. Check it, and submit it again."}

// refuse shows an error. If the request has submitted an editor, the page is that editor, with what was typed.
func (q *request) refuse(why error) {
	again := editors[q.URL.Path]
	denied := statusOf(why) == http.StatusForbidden && why != errOtherSession
	if again == nil || q.Method != http.MethodPost || denied {
		q.fail(statusOf(why), why.Error())
		return
	}
	if p, ok := errors.AsType[problem](why); ok {
		q.code = p.status
	}
	if again(q, why) != nil {
		q.fail(statusOf(why), why.Error()+" To submit the form again, reload this page.")
	}
}

// requireLogin answers a request without a session. The login form carries the content of a submitted editor.
func (s *site) requireLogin(w http.ResponseWriter, r *http.Request) {
	r.Body = http.MaxBytesReader(w, r.Body, maxForm-maxCredentials)
	switch {
	case r.Method == http.MethodGet:
		http.Redirect(w, r, "/login?to="+url.QueryEscape(r.URL.RequestURI()), http.StatusSeeOther)
	case editors[r.URL.Path] == nil:
		http.Redirect(w, r, "/login", http.StatusSeeOther)
	case r.ParseForm() != nil:
		s.showLogin(w, r, http.StatusForbidden, "Your session has ended. To keep what you have typed, log in in another tab, and then reload this page.")
	default:
		r.Form.Set("to", r.URL.Path)
		s.showLogin(w, r, http.StatusForbidden, "Your session has ended. Log in to get back what you have typed.")
	}
}

// askLogin shows the login form. It creates no session; each successful login starts a new one.
func (s *site) askLogin(w http.ResponseWriter, r *http.Request) {
	r.Form = url.Values{"to": {r.FormValue("to")}, "once": {rand.Text()}}
	s.showLogin(w, r, http.StatusOK, "")
}

func (s *site) showLogin(w http.ResponseWriter, r *http.Request, status int, problem string) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(status)
	host, _ := os.Hostname() // the host name is no secret, because the TLS certificate contains it
	render(w, "login", struct {
		Host, To, User, Once, Problem string
		Carried                       url.Values
	}{host, r.FormValue("to"), r.PostFormValue("user"), r.FormValue("once"), problem, carried(r)})
}

// carried returns the fields of the editor that a login form carries, without the typed passwords.
func carried(r *http.Request) url.Values {
	fields := maps.Clone(r.PostForm)
	for _, own := range []string{"user", "password", "code", "to", "token", "once"} {
		delete(fields, own)
	}
	removePasswords(fields)
	return fields
}

// login starts a session, and leads to the page or the editor that has required it.
func (s *site) login(w http.ResponseWriter, r *http.Request) {
	if err := r.ParseForm(); err != nil || len(r.PostFormValue("user")) > maxName {
		s.showLogin(w, r, http.StatusBadRequest, "The form cannot be read.")
		return
	}
	id, _ := s.logins.once(r, s.bodyTime, func() string { return s.authenticate(w, r) })
	if id == "" {
		return
	}
	http.SetCookie(w, &http.Cookie{Name: cookieName, Value: id, Path: "/", Secure: true, HttpOnly: true, SameSite: http.SameSiteStrictMode})
	to, one := r.PostFormValue("to"), s.sessions.byID(id)
	if editors[to] == nil || len(carried(r)) == 0 || one == nil {
		http.Redirect(w, r, localPath(to), http.StatusSeeOther)
		return
	}
	r.URL.Path = to
	(&request{Request: r, site: s, session: one, w: w}).refuse(errOtherSession)
}

// authenticate checks the submitted user name, password and code. It returns the ID of a new session, or else shows
// the login form again and returns "".
func (s *site) authenticate(w http.ResponseWriter, r *http.Request) string {
	refuse := func(status int, why string) string {
		s.showLogin(w, r, status, why)
		return ""
	}
	user, code := r.PostFormValue("user"), strings.Join(strings.Fields(r.PostFormValue("code")), "")
	address, _, err := net.SplitHostPort(r.RemoteAddr)
	if err != nil {
		address = r.RemoteAddr
	}
	if wait := s.delays.begin(address, user); wait > 0 {
		w.Header().Set("Retry-After", fmt.Sprint(int(wait.Seconds())+1))
		return refuse(http.StatusTooManyRequests, fmt.Sprintf("Too many failed logins. Try again in %d s.", int(wait.Seconds())+1))
	}
	// A second click cancels this request, and needs its result, because PAM accepts a code only once.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), s.bodyTime)
	defer cancel()
	name, a, err := s.open(ctx, user, r.PostFormValue("password"), code, address)
	switch {
	case errors.Is(err, login.ErrExpired):
		s.delays.succeed(address, user)
		return refuse(http.StatusForbidden, "Your password has expired. Change it with passwd on this host, and log in again.")
	case errors.Is(err, login.ErrRefused):
		s.log.Warn("login refused", "user", user, "address", address)
		return refuse(http.StatusForbidden, "The user name, password or code is incorrect, or the account is locked.")
	case err != nil:
		s.log.Error("authentication is unavailable; check luci-login.socket", "err", err)
		if ctx.Err() != nil {
			err = errors.New("PAM has not answered in time. Try again, or check the modules in /etc/pam.d/luci")
		}
		return refuse(http.StatusServiceUnavailable, "Authentication is unavailable: "+err.Error())
	}
	s.delays.succeed(address, user)
	earlier := s.sessions.end(r)
	id, ok := s.sessions.add(name, address, a)
	if !ok {
		a.Close()
		return refuse(http.StatusServiceUnavailable, "Too many sessions are open. Log out of another session.")
	}
	if one := s.sessions.byID(id); one != nil && earlier != nil && earlier.user == name {
		one.inherit(earlier)
	}
	s.log.Info("login", "user", name, "address", address)
	return id
}

// localPath returns the redirect target if it is a path on this site, and "/" otherwise. That prevents an open
// redirect after the login.
func localPath(to string) string {
	u, err := url.Parse(to)
	if err != nil || len(to) < 2 || to[0] != '/' || to[1] == '/' || to[1] == '\\' || u.Host != "" || u.Scheme != "" {
		return "/"
	}
	return u.RequestURI()
}

// logout ends the session, both in the web server and in luci-login. It needs no CSRF token, so that it also works in
// a tab from an earlier session.
func (s *site) logout(w http.ResponseWriter, r *http.Request) {
	s.sessions.end(r)
	http.SetCookie(w, &http.Cookie{Name: cookieName, Path: "/", MaxAge: -1, Secure: true, HttpOnly: true, SameSite: http.SameSiteStrictMode})
	http.Redirect(w, r, "/login", http.StatusSeeOther)
}

// seen answers the question that each open page asks every second: whether it is still current. The status 401 follows
// a logout, and 403 any other end of the session.
func (s *site) seen(w http.ResponseWriter, r *http.Request) {
	found := s.sessions.watching(r, r.FormValue("page"))
	switch {
	case sessionID(r) == "":
		http.Error(w, "logged out", http.StatusUnauthorized)
	case found == nil:
		http.Error(w, "the session has ended", http.StatusForbidden)
	default:
		p, _ := s.feed.now(r.Context())
		fmt.Fprint(w, (&request{site: s, session: found}).stamp(p))
	}
}

// enter counts a console of a session until the returned function is called. It reports false if a limit
// is reached.
func (s *site) enter(one *session) (leave func(), ok bool) {
	one.mu.Lock()
	defer one.mu.Unlock()
	if one.streams >= maxHis || s.streams.Load() >= maxStreams {
		return nil, false
	}
	one.streams++
	s.streams.Add(1)
	return func() {
		one.mu.Lock()
		defer one.mu.Unlock()
		one.streams--
		s.streams.Add(-1)
	}, true
}
