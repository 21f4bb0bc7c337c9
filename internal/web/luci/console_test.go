package luci

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"

	"fangnetz/internal/api/server"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/testing/daemontest"
)

// echoDisplay sends the ID of its node and then echoes its input. vm:wiki has no display.
func echoDisplay(id cluster.NodeID, name string) (cluster.Display, error) {
	if name == "wiki" {
		return cluster.Display{}, cluster.ErrNoDisplay
	}
	near, far := net.Pipe()
	go io.Copy(far, io.MultiReader(strings.NewReader(id.String()), far))
	return cluster.Display{ReadWriteCloser: near, Keymap: "de"}, nil
}

// playConsoles is playScene with displays and upgrade logs. The daemons reach each other's sockets without SSH.
func playConsoles(t *testing.T) (*daemontest.Cluster, *lab) {
	dir := t.TempDir()
	c, l := playConfig(t, scene, func(_ *daemontest.Cluster, id cluster.NodeID, o *daemon.Options) {
		o.OpenDisplay = func(_ context.Context, name string) (cluster.Display, error) { return echoDisplay(id, name) }
		o.ReadHookLog = func() (string, error) { return name("hook of " + id.String()), nil }
		o.DialPeer = func(ctx context.Context, _ *conf.VM, node string) (net.Conn, error) {
			return dialer(filepath.Join(dir, node)).Dial(ctx)
		}
	})
	var served sync.WaitGroup
	t.Cleanup(served.Wait)
	for _, id := range []cluster.NodeID{2, 3} {
		listener, err := server.Listen(filepath.Join(dir, fmt.Sprintf("node%d.example.com", id)))
		if err != nil {
			t.Fatal(err)
		}
		s := server.Server{Backend: c.Node(id), Permissions: func(uint32, []uint32) wire.Permission { return wire.Configure }}
		served.Go(func() { s.Serve(t.Context(), listener) })
	}
	return c, l
}

// testViewer is the WebSocket of a console page.
type testViewer struct {
	*websocket.Conn
	t   testing.TB
	ctx context.Context
}

// dialConsole returns the HTTP status of the handshake too.
func (b *browser) dialConsole(service, origin string) (testViewer, int) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.t.Context(), stepLimit)
	b.t.Cleanup(cancel)
	socket, answer, err := websocket.Dial(ctx, b.url+link("/console/socket", "service", service),
		&websocket.DialOptions{HTTPClient: b.Client, HTTPHeader: http.Header{"Origin": {origin}}})
	if answer == nil {
		b.t.Fatal(err)
	}
	if err == nil {
		b.t.Cleanup(func() { socket.CloseNow() })
	}
	return testViewer{socket, b.t, ctx}, answer.StatusCode
}

func (b *browser) console(service string) testViewer {
	b.t.Helper()
	v, status := b.dialConsole(service, b.url)
	if status != http.StatusSwitchingProtocols {
		b.t.Fatalf("the console of %s is refused with status %d", service, status)
	}
	return v
}

func (v testViewer) awaitNotice(text string) (n consoleNotice) {
	v.t.Helper()
	for !strings.Contains(n.Text, text) {
		if err := wsjson.Read(v.ctx, v.Conn, &n); err != nil {
			v.t.Fatalf("the last notice is %q; want %q: %v", n.Text, text, err)
		}
	}
	return n
}

// on requires that the viewer gets connected to a node, in both directions.
func (v testViewer) on(id cluster.NodeID) testViewer {
	v.t.Helper()
	v.awaitNotice("Connected")
	stream, got := websocket.NetConn(v.ctx, v.Conn, websocket.MessageBinary), make([]byte, 4)
	io.WriteString(stream, "key")
	if _, err := io.ReadFull(stream, got); string(got) != id.String()+"key" {
		v.t.Fatalf("the display sends %q, %v; want the echo of node %d", got, err, id)
	}
	return v
}

func (v testViewer) wantClosed() {
	v.t.Helper()
	if _, _, err := v.Read(v.ctx); err == nil || v.ctx.Err() != nil {
		v.t.Fatalf("the console is still open: %v", err)
	}
}

func mustAct(t *testing.T, c *daemontest.Cluster, verb cluster.Verb, service string, target cluster.NodeID) {
	t.Helper()
	if a, err := c.Node(1).Act(t.Context(), wire.Action{Verb: verb, Service: service, Target: target}); err != nil || a.Result != cluster.Success {
		t.Fatalf("%s %s: %+v, %v", verb, service, a, err)
	}
}

func TestConsoleIsRefused(t *testing.T) {
	t.Parallel()
	c, l := playConsoles(t)
	refused := func(who string, b *browser, origin string) {
		t.Helper()
		if _, status := b.dialConsole("vm:web", origin); status != http.StatusForbidden {
			t.Errorf("%s from %q: status %d; want 403", who, origin, status)
		}
	}
	refused("no session", l.browser(t), l.url)
	root := l.as(t, "root")
	for _, origin := range []string{"", "null", "https://other.example.com", "https://127.0.0.1:1", strings.Replace(l.url, "https", "http", 1)} {
		refused("root", root, origin)
	}
	operators := inFrontOf(t, c, wire.Operate)
	operator, reader := operators.as(t, "olga"), inFrontOf(t, c, wire.Inspect).as(t, "rita")
	refused("an operator", operator, operator.url)
	denied := func(q wire.ConsoleRequest) {
		t.Helper()
		if _, err := operators.feed.cmand.Console(t.Context(), q); !errors.Is(err, &wire.Refusal{Code: wire.Denied}) {
			t.Errorf("cmand answers an operator's %+v with %v", q, err)
		}
	}
	denied(wire.ConsoleRequest{Service: "vm:web"})
	offered := func() bool {
		_, text := operator.get("/service?name=vm:web")
		return strings.Contains(text, `href="/console?`)
	}
	if status, _ := operator.get("/console?service=vm:web"); status != http.StatusForbidden || offered() {
		t.Errorf("the console page has status %d for an operator, and a link: %v", status, offered())
	}

	update := func(version, rm string) {
		text := strings.NewReplacer(`config_version="1"`, `config_version="`+version+`"`, "<rm>", rm).Replace(scene)
		if a, err := c.Node(1).Update(t.Context(), "", "cluster.conf", []byte(text)); err != nil {
			t.Fatal(a, err)
		}
	}
	update("2", `<rm console="operators">`)
	waitFor(t, offered)
	refused("a reader", reader, reader.url)
	denied(wire.ConsoleRequest{Service: "vm:web", For: "root@node2"})
	v := operator.console("vm:web").on(1)
	update("3", "<rm>")
	v.wantClosed()
}

func TestConsoleEndsWithItsSession(t *testing.T) {
	t.Parallel()
	c, l := playConsoles(t)
	mustAct(t, c, cluster.Migrate, "vm:web", 2)
	alice, bob := l.as(t, "alice"), l.as(t, "bob")
	first, second := alice.console("vm:web").on(2), bob.console("vm:web").on(2)
	const user = "(luci:127.0.0.1)@node1.example.com"
	viewers := func() int {
		_, text := bob.get("/console/viewers?service=vm:web")
		return strings.Count(text, user)
	}
	if n := viewers(); n != 2 {
		t.Errorf("%d viewers are listed; want 2", n)
	}
	alice.post("/logout", "token", alice.token())
	first.wantClosed()
	waitFor(t, func() bool { return viewers() == 1 })
	if _, text := bob.get("/service?name=vm:web"); !strings.Contains(text, "Reason: migrate") {
		t.Errorf("a console has changed the reason for the placement:\n%s", text)
	}
	l.sessions.mu.Lock()
	l.sessions.now = func() time.Time { return time.Now().Add(idleTime) }
	l.sessions.mu.Unlock()
	second.wantClosed()
	waitFor(t, func() bool {
		past, _ := c.Node(3).History(t.Context(), "vm:web")
		var got []string
		for _, e := range past {
			if strings.HasSuffix(e.By, user) {
				got = append(got, string(e.What))
			}
		}
		return slices.Equal(got, []string{"console-open", "console-open", "console-close", "console-close"})
	})
}

// The displays of this test never close, like that of a node without power.
func TestConsoleFollowsTheVM(t *testing.T) {
	t.Parallel()
	c, l := playConsoles(t)
	b := l.as(t, "root")
	v := b.console("vm:build")
	v.awaitNotice("vm:build is not running")
	mustAct(t, c, cluster.Enable, "vm:build", 2)
	v.on(2)
	mustAct(t, c, cluster.Migrate, "vm:build", 3)
	v.wantClosed()
	b.console("vm:build").on(3)

	if n := b.console("vm:wiki").awaitNotice("no VNC display"); !n.NoDisplay {
		t.Errorf("the notice %+v does not show the remedy", n)
	}
	b.console("service:db").awaitNotice("cluster.conf has no VM service:db")
}

func TestConsolesAreLimited(t *testing.T) {
	t.Parallel()
	_, l := playConsoles(t)
	if _, err := l.feed.cmand.Console(t.Context(), wire.ConsoleRequest{Service: "vm:wiki"}); err == nil {
		t.Fatal("vm:wiki has a display") // and its refusal must use up no stream
	}
	var last testViewer
	for range 16 {
		last = l.as(t, "root").console("vm:web").on(1)
	}
	excess := l.as(t, "root").console("vm:mail")
	excess.awaitNotice("16 consoles are open")
	last.CloseNow()
	excess.on(1)
}

func TestHookLog(t *testing.T) {
	t.Parallel()
	c, l := playConsoles(t)
	root, operator := l.as(t, "root"), inFrontOf(t, c, wire.Operate).as(t, "olga")
	for _, id := range []string{"1", "2"} {
		path := "/reboot/log?node=node" + id + ".example.com"
		if _, text := root.get(path); !strings.Contains(text, "hook of "+id+"&lt;b&gt;") {
			t.Errorf("%s shows\n%s", path, text)
		}
		if status, _ := operator.get(path); status != http.StatusForbidden {
			t.Errorf("%s has status %d for an operator", path, status)
		}
	}
}

// contrib/packages/novnc-notices says that these are the files of noVNC 1.7.0.
func TestNoVNCIsUnchanged(t *testing.T) {
	sum := sha256.New()
	err := fs.WalkDir(assets, "assets/novnc", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := assets.ReadFile(path)
		fmt.Fprintf(sum, "%s %x\n", path, sha256.Sum256(text))
		return err
	})
	const want = "6dbc72c5a4f673814ff5f7510857528ad9e6f15f5ba7c0b6e77bf5b6158cf0da"
	if got := fmt.Sprintf("%x", sum.Sum(nil)); got != want || err != nil {
		t.Errorf("the checksum is %s, %v; want %s", got, err, want)
	}
}
