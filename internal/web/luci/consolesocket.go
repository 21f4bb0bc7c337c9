package luci

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

// The delay between attempts to open a console doubles. It becomes long only after an error, because repeated
// failures to log in can make sshd lock this node out.
const (
	firstConsoleRetry = 100 * time.Millisecond
	busyConsoleRetry  = 2 * time.Second
	maxConsoleRetry   = time.Minute
)

const consolePing = 20 * time.Second

// consoleNotice is a text message to the page. After one with Connected, the WebSocket carries only VNC.
type consoleNotice struct {
	Text      string `json:"text"`
	Connected bool   `json:"connected"`
	NoDisplay bool   `json:"noDisplay"`
}

// consoleSocket serves the WebSocket of the console page. It waits until the VM has a display, and then carries one
// VNC connection.
func (s *site) consoleSocket(w http.ResponseWriter, r *http.Request) {
	found := s.sessions.recheck(s.sessions.of(r, false))
	if found == nil {
		http.Error(w, "not logged in", http.StatusForbidden)
		return
	}
	// Browsers also send the cookie for pages on other ports and sibling hosts, and WebSockets ignore CORS.
	if origin := r.Header.Get("Origin"); !strings.EqualFold(origin, "https://"+r.Host) {
		s.log.Warn("refused a console for another origin", "user", found.user, "origin", origin, "host", r.Host)
		http.Error(w, "the request comes from another site", http.StatusForbidden)
		return
	}
	if err := found.requireConsole(r.Context()); err != nil {
		http.Error(w, err.Error(), statusOf(err))
		return
	}
	leave, ok := s.enter(found)
	if !ok {
		http.Error(w, "too many pages are open", http.StatusServiceUnavailable)
		return
	}
	defer leave()
	socket, err := websocket.Accept(w, r, nil)
	if err != nil {
		return // Accept has responded
	}
	defer socket.CloseNow()
	ctx, end := context.WithCancel(s.ending)
	defer end()
	go func() {
		defer end()
		s.awaitSessionEnd(ctx, r, found)
	}()
	go func() {
		defer end()
		found.awaitConsoleDenial(ctx, s.consoleTime)
	}()
	viewer{socket, s.feed, found.cmand, r.FormValue("service")}.serve(ctx)
}

// awaitSessionEnd returns when ctx or the session has ended. Sessions expire only when one is looked up.
func (s *site) awaitSessionEnd(ctx context.Context, r *http.Request, one *session) {
	for ctx.Err() == nil && s.sessions.of(r, false) == one {
		select {
		case <-one.ended:
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
	}
}

// awaitConsoleDenial returns when ctx has ended, or when the user may no longer open a console. Its requests also end
// the session of a revoked account.
func (s *session) awaitConsoleDenial(ctx context.Context, interval time.Duration) {
	for wait.Sleep(ctx, interval) == nil {
		if may, err := s.cmand.MayOpenConsole(ctx); err == nil && !may {
			return
		}
	}
}

// viewer is a browser's connection to the console of a VM.
type viewer struct {
	socket  *websocket.Conn
	feed    *feed
	cmand   *wire.Client // connects as the user
	service string
}

func (v viewer) serve(ctx context.Context) {
	ctx, end := context.WithCancel(ctx)
	defer end()
	input, received := io.Pipe()
	defer input.Close()
	go func() { // reads from the start, to notice a page that is closed while it waits
		defer end()
		io.Copy(received, websocket.NetConn(ctx, v.socket, websocket.MessageBinary))
	}()
	go v.keepAlive(ctx)
	display := v.awaitDisplay(ctx)
	if display == nil {
		return
	}
	defer display.Close()
	go io.Copy(display, input)
	buffer := make([]byte, 32<<10)
	for {
		n, err := display.Read(buffer)
		if n > 0 && v.send(ctx, buffer[:n]) != nil {
			return
		}
		if err != nil {
			v.socket.Close(websocket.StatusNormalClosure, "")
			return
		}
	}
}

// keepAlive keeps a proxy from closing the connection of a still screen. nginx does so after 60 s by default.
func (v viewer) keepAlive(ctx context.Context) {
	for wait.Sleep(ctx, consolePing) == nil {
		if v.socket.Ping(ctx) != nil {
			return
		}
	}
}

// send fails if the browser does not read for replyTime.
func (v viewer) send(ctx context.Context, data []byte) error {
	ctx, cancel := context.WithTimeout(ctx, replyTime)
	defer cancel()
	return v.socket.Write(ctx, websocket.MessageBinary, data)
}

func (v viewer) notify(ctx context.Context, n consoleNotice) error {
	ctx, cancel := context.WithTimeout(ctx, replyTime)
	defer cancel()
	return wsjson.Write(ctx, v.socket, n)
}

// awaitDisplay tries to open the console, and reports each outcome to the page. It returns nil if the page is gone.
func (v viewer) awaitDisplay(ctx context.Context) io.ReadWriteCloser {
	for delay := firstConsoleRetry; ctx.Err() == nil; {
		before, _ := v.position(ctx)
		display, err := v.cmand.Console(ctx, wire.ConsoleRequest{Service: v.service})
		if err == nil {
			if v.notify(ctx, consoleNotice{Text: "Connected", Connected: true}) != nil {
				display.Close()
				return nil
			}
			return display
		}
		notice := consoleNotice{Text: "Waiting: " + explain(err), NoDisplay: errors.Is(err, &wire.Refusal{Code: wire.Unsupported})}
		if v.notify(ctx, notice) != nil {
			return nil
		}
		if errors.Is(err, &wire.Refusal{Code: wire.Busy}) {
			delay = min(delay, busyConsoleRetry)
		}
		if v.awaitMove(ctx, before, delay) {
			delay = firstConsoleRetry
		} else {
			delay = min(2*delay, maxConsoleRetry)
		}
	}
	return nil
}

// vmPosition is the part of the status whose change makes another attempt worthwhile.
type vmPosition struct {
	owner     cluster.NodeID
	state     cluster.State
	since     int64
	reachable bool // the local cmand responds
}

func (v viewer) position(ctx context.Context) (vmPosition, <-chan struct{}) {
	p, changed := v.feed.now(ctx)
	s, _ := p.find(v.service)
	return vmPosition{s.Owner, s.State, s.LastTransition, p.err == nil}, changed
}

// awaitMove reports whether the VM's position changes within limit.
func (v viewer) awaitMove(ctx context.Context, before vmPosition, limit time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		now, changed := v.position(ctx)
		if now != before {
			return true
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}
