package hypervisor

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/sys/ssh"
)

// far is a target that is reached by SSH. An error fails what it is named for.
type far struct {
	dial, run error
	closed    chan struct{}
}

func (f *far) Dial(string, string) (net.Conn, error) {
	if f.dial != nil {
		return nil, f.dial
	}
	near, there := net.Pipe()
	there.Close()
	return near, nil
}

func (f *far) Run(context.Context, string) error { return f.run }

func (f *far) Close() error {
	close(f.closed)
	return nil
}

func TestTunnelThatCannotBeOpened(t *testing.T) {
	long := "/" + strings.Repeat("x", 100)
	for name, tt := range map[string]struct {
		far  far
		dir  string // that the socket folder is to be in, below the test's
		want string
	}{
		"no libvirtd":        {far{dial: errors.New("connect failed (Connection refused)")}, "", "on host2: cannot reach libvirtd at any of"},
		"no folder":          {far{run: errors.New("Read-only file system")}, "", "on host2: cannot create the migration socket directory: Read-only file system"},
		"no place to listen": {far{}, long, "cannot listen for the migration"},
		"no folder here":     {far{}, "/none", "cannot create the migration socket directory: mkdir "},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			if err := os.Mkdir(dir+long, 0o755); err != nil {
				t.Fatal(err)
			}
			dir += tt.dir + "/cmand"
			tt.far.closed = make(chan struct{})
			h := newHost("")
			h.socketDir = dir
			dialled := false
			h.dial = func(context.Context, ssh.Destination) (remote, error) {
				dialled = true
				return &tt.far, nil
			}
			tun, err := h.openTunnel(t.Context(), t.Context(), ssh.Destination{Host: "host2"}, "web", 1)
			if tun != nil || err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("openTunnel = %v, %v; want %q", tun, err, tt.want)
			}
			select {
			case <-tt.far.closed:
			default:
				if dialled {
					t.Error("the SSH connection is still open")
				}
			}
			if left, _ := os.ReadDir(dir); len(left) > 0 {
				t.Errorf("sockets left: %v", left)
			}
		})
	}
}

// echoing is a target whose sockets give back what they get.
type echoing struct{ remote }

func (e echoing) Dial(string, string) (net.Conn, error) {
	near, there, err := socketPair()
	if err == nil {
		go func() {
			io.Copy(there, there)
			there.CloseWrite()
		}()
	}
	return near, err
}

// socketPair returns two connected UNIX sockets.
func socketPair() (a, b *net.UnixConn, err error) {
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, nil, err
	}
	var ends [2]*net.UnixConn
	for i, fd := range fds {
		f := os.NewFile(uintptr(fd), "socket")
		c, err := net.FileConn(f)
		f.Close()
		if err != nil {
			return nil, nil, err
		}
		ends[i] = c.(*net.UnixConn)
	}
	return ends[0], ends[1], nil
}

func TestEachHalfClosesOnItsOwn(t *testing.T) {
	tun := &tunnel{ssh: echoing{&far{closed: make(chan struct{})}}}
	tun.ctx, tun.cancel = context.WithCancel(t.Context())
	path := t.TempDir() + "/s"
	if err := tun.forward(path, "/far", rpcFilter{}); err != nil {
		t.Fatal(err)
	}
	near, err := net.Dial("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	defer near.Close()
	sent := bytes.Repeat([]byte("memory"), 1<<20)
	go func() {
		near.Write(sent)
		near.(*net.UnixConn).CloseWrite()
	}()
	got, err := io.ReadAll(near)
	if err != nil || !bytes.Equal(got, sent) {
		t.Errorf("%d bytes came back, %v; want %d", len(got), err, len(sent))
	}
	tun.close(t.Context(), time.Second)
	if err := tun.cause(); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(path); err == nil {
		t.Error("the socket is still there")
	}
}

// unlucky is a listener that cannot accept its first connection.
type unlucky struct {
	net.Listener
	tries int
}

func (u *unlucky) Accept() (net.Conn, error) {
	if u.tries++; u.tries == 1 {
		return nil, syscall.EMFILE
	}
	return u.Listener.Accept()
}

func TestAcceptFails(t *testing.T) {
	tun := &tunnel{ssh: echoing{&far{closed: make(chan struct{})}}}
	tun.ctx, tun.cancel = context.WithCancel(t.Context())
	l, err := net.Listen("unix", t.TempDir()+"/s")
	if err != nil {
		t.Fatal(err)
	}
	tun.listeners = []net.Listener{l}
	tun.begin(func() { tun.accept(&unlucky{Listener: l}, "/far", rpcFilter{}) })
	near, err := net.Dial("unix", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer near.Close()
	near.Write([]byte("memory"))
	near.(*net.UnixConn).CloseWrite()
	if got, err := io.ReadAll(near); err != nil || string(got) != "memory" {
		t.Errorf("%q came back, %v", got, err)
	}
	tun.close(t.Context(), time.Second)
	if err := tun.cause(); !errors.Is(err, syscall.EMFILE) {
		t.Errorf("cause = %v", err)
	}
}

// A drain logs in once. A connection that has broken or carried a failure is replaced.
func TestMigrationsShareALogin(t *testing.T) {
	p := newPair(t)
	p.host.limits = defaultLimits
	p.host.limits.login = time.Hour
	var connections []remote
	dial := p.host.dial
	p.host.dial = func(ctx context.Context, to ssh.Destination) (remote, error) {
		r, err := dial(ctx, to)
		connections = append(connections, r)
		return r, err
	}
	for i, step := range []struct {
		what, node string
		before     func(name string)
		fails      bool
		logins     int
	}{
		{what: "the first migration", node: "host2", logins: 1},
		{what: "the second", node: "host2", logins: 1},
		{what: "another node", node: "host3", logins: 2},
		{what: "a broken connection", node: "host2", before: func(string) { connections[0].Close() }, logins: 3},
		{what: "a refusal", node: "host2", before: func(name string) { p.target.put(name, false) }, fails: true, logins: 3},
		{what: "the migration after it", node: "host2", logins: 4},
	} {
		name := fmt.Sprint("web", i)
		p.source.put(name, false)
		if step.before != nil {
			step.before(name)
		}
		if err := p.host.Migrate(t.Context(), vm(name), step.node, nil); (err != nil) != step.fails || len(connections) != step.logins {
			t.Fatalf("%s: Migrate = %v after %d logins; want %d", step.what, err, len(connections), step.logins)
		}
	}
}

func TestUnusedLoginIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l logins
		to := ssh.Destination{Host: "host2"}
		taken, unused := &far{closed: make(chan struct{})}, &far{closed: make(chan struct{})}
		l.keep(to, taken, time.Second)
		l.keep(to, unused, 2*time.Second)
		if got := l.take(to); got != taken {
			t.Fatalf("take = %v, want the first connection", got)
		}
		select {
		case <-taken.closed:
			t.Error("a connection was closed while in use")
		case <-unused.closed:
		}
		if got := l.take(to); got != nil {
			t.Errorf("take = %v after the limit", got)
		}
	})
}

// A kept connection never fails the next migration by itself, and never hides the failure of a new login.
func TestKeptLoginAfterTheTargetHasChanged(t *testing.T) {
	reboots := func(_ *pair, kept remote) { kept.Close() }
	fallsSilent := func(p *pair, _ remote) {
		p.host.limits.monitor = 200 * time.Millisecond
		p.onceAt("ssh: dial libvirt-sock", 1, hangs)
	}
	for name, tt := range map[string]struct {
		change  func(p *pair, kept remote)
		mapping string
		refusal error // of a new login
		logins  int
	}{
		"it has rebooted":                {change: reboots, logins: 2},
		"it has rebooted with a new key": {change: reboots, refusal: errors.New("the host key has changed"), logins: 2},
		"its old address is silent":      {change: fallsSilent, logins: 2},
		"it hangs":                       {change: fallsSilent, refusal: errors.New("timed out"), logins: 2},
		"it is mapped to a new address":  {change: func(*pair, remote) {}, mapping: "host2:host2-fast", logins: 2},
		"libvirtd has restarted": {logins: 1, change: func(p *pair, kept remote) {
			p.target.listener.Close()
			p.target = p.libvirtd(t, "restarted")
			kept.(*sshTo).libvirtd = p.target
		}},
	} {
		p := newPair(t)
		p.host.limits = defaultLimits
		p.host.limits.login, p.host.limits.monitor = time.Hour, time.Minute
		var last remote
		dial, logins := p.host.dial, 0
		p.host.dial = func(ctx context.Context, to ssh.Destination) (_ remote, err error) {
			if logins++; logins > 1 && tt.refusal != nil {
				return nil, tt.refusal
			}
			last, err = dial(ctx, to)
			return last, err
		}
		if err := p.host.Migrate(t.Context(), vm("web"), "host2", nil); err != nil {
			t.Fatal(err)
		}
		tt.change(p, last)
		p.source.put("db", false)
		svc := vm("db")
		svc.VM.Mapping = tt.mapping
		err := p.host.Migrate(t.Context(), svc, "host2", nil)
		if !errors.Is(err, tt.refusal) || logins != tt.logins {
			t.Errorf("%s: Migrate = %v after %d logins; want %v after %d", name, err, logins, tt.refusal, tt.logins)
		}
		if here, there := p.source.runs("db"), p.target.runs("db"); here == there || there != (err == nil) {
			t.Errorf("%s: Migrate = %v; the VM runs here: %v, there: %v", name, err, here, there)
		}
		if tt.refusal != nil {
			wantOutcome(t, err, StillHere, tt.refusal.Error())
		}
	}
}
