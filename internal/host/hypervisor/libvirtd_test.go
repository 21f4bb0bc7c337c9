package hypervisor

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"fangnetz/internal/sys/ssh"
)

// fate is what becomes of one step of what happens around a host.
type fate string

const (
	succeeds fate = ""
	fails    fate = "fails"    // with an error, and nothing is done
	hangs    fate = "hangs"    // it is done when the test releases it
	vanishes fate = "vanishes" // nothing is done, and the connection ends
	forgets  fate = "forgets"  // it is done, and the connection ends
)

// world is what surrounds a host in a test: fake libvirtds and a fake
// SSH. Each step of it, as "source: destroy", may have another fate.
type world struct {
	dir  string
	fate func(step string) fate

	mu   sync.Mutex
	seen []string // steps taken
	on   chan struct{}
	once sync.Once
}

func newWorld(t *testing.T) *world {
	t.Helper()
	dir, err := os.MkdirTemp("", "hv") // short: paths of sockets
	if err != nil {
		t.Fatal(err)
	}
	w := &world{dir: dir, on: make(chan struct{}), fate: func(string) fate { return succeeds }}
	t.Cleanup(func() {
		w.goOn()
		os.RemoveAll(dir)
	})
	return w
}

// goOn ends all that hangs; nothing does from now on.
func (w *world) goOn() { w.once.Do(func() { close(w.on) }) }

// step tells what becomes of a step. It returns when that is known: what
// hangs, hangs here, until stop ends as well.
func (w *world) step(name string, stop <-chan struct{}) fate {
	w.mu.Lock()
	w.seen = append(w.seen, name)
	f := w.fate(name)
	w.mu.Unlock()
	if f == hangs {
		select {
		case <-w.on:
		case <-stop:
		}
	}
	return f
}

// steps returns those taken so far.
func (w *world) steps() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return append([]string(nil), w.seen...)
}

// decide sets the function that gives each step its fate. The fakes may already be running.
func (w *world) decide(f func(step string) fate) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.fate = f
}

// onceAt gives step its fate the nth time that it is taken, from 1 on.
func (w *world) onceAt(step string, n int, f fate) {
	w.decide(func(name string) fate {
		if name != step {
			return succeeds
		}
		if n--; n == 0 {
			return f
		}
		return succeeds
	})
}

// always gives all steps that begin so their fate.
func (w *world) always(prefix string, f fate) {
	w.decide(func(name string) fate {
		if strings.HasPrefix(name, prefix) {
			return f
		}
		return succeeds
	})
}

// libvirtd is a fake that speaks libvirt's protocol on a socket.
type libvirtd struct {
	*world
	name     string
	listener net.Listener

	mu      sync.Mutex
	domains map[string]*domain
	ran     map[string]int // how often a domain was started
	resumed map[string]int // how often a domain was resumed after a migration had paused it
	abort   chan struct{}  // closed by AbortJob
	locked  string         // a domain whose disk hangs while it is started; empty: none
}

type domain struct {
	uuid          [16]byte
	state, reason uint32 // libvirt's
	active        bool
	deaf          bool   // to its power button
	writes        uint32 // disk requests so far; each query finds one more if it is not 0
	incoming      bool   // it waits for the finish call
	wasRunning    bool   // when its migration began
}

func (w *world) libvirtd(t *testing.T, name string) *libvirtd {
	t.Helper()
	l, err := net.Listen("unix", w.dir+"/"+name)
	if err != nil {
		t.Fatal(err)
	}
	d := &libvirtd{world: w, name: name, listener: l, domains: map[string]*domain{}, ran: map[string]int{}, resumed: map[string]int{}, abort: make(chan struct{})}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go d.serve(c)
		}
	}()
	return d
}

func (d *libvirtd) socket() string { return d.listener.Addr().String() }

// host returns a host that this libvirtd serves.
func (d *libvirtd) host(t *testing.T) *Host {
	t.Helper()
	h := Open(Options{URI: "qemu+unix:///system?socket=" + d.socket(), SocketDir: d.dir + "/cmand", RunDir: d.dir + "/run"})
	impatient(h)
	t.Cleanup(h.Close)
	return h
}

// runs reports whether a domain runs, whatever libvirtd would say.
func (d *libvirtd) runs(name string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.domains[name] != nil && d.domains[name].active
}

func (d *libvirtd) started(name string) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.ran[name]
}

// put makes a domain that runs; deaf: it does not heed its power button.
func (d *libvirtd) put(name string, deaf bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.domains[name] = &domain{uuid: webUUID, state: 1, reason: 1, active: true, deaf: deaf}
}

var webUUID = [16]byte{0x11, 0x11, 0x11, 0x11, 0x11, 0x11, 0x41, 0x11, 0x81, 0x11, 0x11, 0x11, 0x11, 0x11, 0x11, 0x11} // of definition

// Procedures of libvirt's remote protocol. Those of a handshake have no name.
var procedures = map[uint32]string{
	1: "connect", 10: "create transient", 28: "resume", 11: "define", 12: "destroy", 14: "get definition", 23: "look up", 29: "set autostart",
	33: "shut down", 150: "is active", 151: "is persistent", 164: "abort job", 183: "has saved image", 196: "create", 212: "get state",
	273: "list", 274: "snapshots", 413: "checkpoints", 298: "get job stats", 302: "begin", 303: "prepare", 305: "migrate",
	rpcFinish: "finish", rpcConfirm: "confirm", 316: "watch",
}

func (d *libvirtd) serve(c net.Conn) {
	defer c.Close()
	prepared := ""
	defer func() { // what waits for a guest ends with the connection that brings it
		d.mu.Lock()
		defer d.mu.Unlock()
		if g := d.domains[prepared]; g != nil && g.state == 3 && g.incoming {
			delete(d.domains, prepared)
		}
	}()
	for {
		head, args, err := readCall(c)
		if err != nil {
			return
		}
		if d.waits(head.proc, args) {
			<-d.on
		}
		f := succeeds
		if name := procedures[head.proc]; name != "" {
			stop := make(chan struct{})
			if head.proc == 305 {
				stop = d.abort
			}
			f = d.step(d.name+": "+name, stop)
		}
		var reply []byte
		rerr := errors.New("made to fail")
		switch f {
		case vanishes:
			return
		case fails:
		default:
			reply, rerr = d.call(head.proc, args)
			if head.proc == 303 && rerr == nil {
				prepared = parameter(args, "destination_xml")
			}
		}
		if f == forgets {
			return
		}
		if writeReply(c, head, reply, rerr) != nil {
			return
		}
	}
}

// waits reports whether a call needs the domain that is locked: a list of all does.
func (d *libvirtd) waits(proc uint32, args []byte) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.locked != "" && (proc == 273 || proc == 23 && text(&args) == d.locked)
}

// rpcHead is the part of a message's head that differs.
type rpcHead struct{ program, proc, kind, serial, status uint32 }

func readCall(r io.Reader) (head rpcHead, args []byte, err error) {
	var b [28]byte
	if _, err := io.ReadFull(r, b[:]); err != nil {
		return head, nil, err
	}
	n := func(i int) uint32 { return binary.BigEndian.Uint32(b[4*i:]) }
	head = rpcHead{n(1), n(3), n(4), n(5), n(6)}
	args = make([]byte, n(0)-28)
	_, err = io.ReadFull(r, args)
	return head, args, err
}

func writeCall(w io.Writer, head rpcHead, args []byte) error {
	var b []byte
	for _, n := range []uint32{uint32(28 + len(args)), head.program, 1, head.proc, head.kind, head.serial, head.status} {
		b = binary.BigEndian.AppendUint32(b, n)
	}
	_, err := w.Write(append(b, args...))
	return err
}

func writeReply(w io.Writer, head rpcHead, reply []byte, rerr error) error {
	head.kind = 1
	if rerr != nil {
		head.status = 1
		code := uint32(1) // internal error
		if e, ok := errors.AsType[rpcError](rerr); ok {
			code = e.code
		}
		reply = xdr(code, uint32(10), uint32(1), rerr.Error(), uint32(2), uint32(0), uint32(0), uint32(0), uint32(0), uint32(0), uint32(0), uint32(0))
	}
	return writeCall(w, head, reply)
}

type rpcError struct {
	code uint32
	text string
}

func (e rpcError) Error() string { return e.text }

// xdr encodes numbers, strings and arrays of bytes.
func xdr(values ...any) []byte {
	var b []byte
	for _, v := range values {
		switch v := v.(type) {
		case uint32:
			b = binary.BigEndian.AppendUint32(b, v)
		case string:
			b = append(binary.BigEndian.AppendUint32(b, uint32(len(v))), v...)
			b = append(b, make([]byte, (4-len(v)%4)%4)...)
		case [16]byte:
			b = append(b, v[:]...)
		}
	}
	return b
}

// text takes a string off args.
func text(args *[]byte) string {
	a := *args
	n := binary.BigEndian.Uint32(a)
	s := string(a[4 : 4+n])
	*args = a[4+(n+3)/4*4:]
	return s
}

func (d *libvirtd) call(proc uint32, args []byte) ([]byte, error) {
	switch proc {
	case 66: // AUTH_LIST: none needed
		return xdr(uint32(1), uint32(0)), nil
	case 60: // SUPPORTS_FEATURE
		return xdr(uint32(1)), nil
	case 7: // GET_CAPABILITIES
		return xdr("<capabilities/>"), nil
	case 1, 2, 317:
		return nil, nil
	case 316:
		return xdr(uint32(0)), nil
	case 273:
		return d.list(), nil
	case 10, 11:
		return d.define(proc == 10)
	}
	if 302 <= proc && proc <= rpcConfirm {
		return d.migrationCall(proc, args)
	}
	name := text(&args)
	d.mu.Lock()
	defer d.mu.Unlock()
	g := d.domains[name]
	if g == nil {
		return nil, rpcError{42, "Domain not found: no domain with matching name"}
	}
	id := ^uint32(0)
	if g.active {
		id = 1
	}
	flag := map[bool]uint32{true: 1}
	switch proc {
	case 23:
		return xdr(name, g.uuid, id), nil
	case 212:
		return xdr(g.state, g.reason), nil
	case 150:
		return xdr(flag[g.active]), nil
	case 151:
		return xdr(uint32(1)), nil
	case 14:
		return xdr(definition), nil
	case 64: // BLOCK_STATS: five numbers of 64 bits, of which the third counts the writes
		if g.writes > 0 {
			g.writes++
		}
		return xdr([16]byte{}, uint32(0), g.writes, [16]byte{}), nil
	case 29:
		return nil, nil
	case 183:
		return xdr(uint32(0)), nil
	case 298, 274, 413: // empty lists: job statistics, snapshots, checkpoints
		return xdr(uint32(0), uint32(0)), nil
	case 196:
		if g.active {
			return nil, rpcError{55, "Requested operation is not valid: domain is already running"}
		}
		g.active, g.state, g.reason = true, 1, 1
		d.ran[name]++
		return xdr(name, g.uuid, uint32(1)), nil
	case 33:
		if !g.active {
			return nil, rpcError{55, "Requested operation is not valid: domain is not running"}
		}
		if !g.deaf {
			g.active, g.state, g.reason = false, 5, 1
		}
		return nil, nil
	case 12:
		if !g.active {
			return nil, rpcError{55, "Requested operation is not valid: domain is not running"}
		}
		g.active, g.state, g.reason = false, 5, 2
		return nil, nil
	case 164:
		select {
		case <-d.abort:
		default:
			close(d.abort)
		}
		return nil, nil
	case 28:
		d.resume(name)
		return nil, nil
	}
	return nil, fmt.Errorf("procedure %d is not known", proc)
}

func (d *libvirtd) list() []byte {
	d.mu.Lock()
	defer d.mu.Unlock()
	b := xdr(uint32(len(d.domains)))
	for name, g := range d.domains {
		b = append(b, xdr(name, g.uuid, uint32(1))...)
	}
	return append(b, xdr(uint32(len(d.domains)))...)
}

func (d *libvirtd) define(start bool) ([]byte, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.domains["web"] == nil {
		d.domains["web"] = &domain{uuid: webUUID, state: 5}
	}
	if start {
		d.domains["web"].active, d.domains["web"].state = true, 1
		d.ran["web"]++
	}
	return xdr("web", webUUID, uint32(1)), nil
}

func (d *libvirtd) set(name string, state, reason uint32, active bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if g := d.domains[name]; g != nil {
		g.state, g.reason, g.active = state, reason, active
	}
}

// sshTo is a fake SSH connection to the host of a libvirtd.
type sshTo struct {
	*libvirtd
	ended chan struct{}
	once  sync.Once

	mu    sync.Mutex
	conns []net.Conn
}

// reach has h migrate to d's host.
func (d *libvirtd) reach(h *Host) {
	h.dial = func(ctx context.Context, to ssh.Destination) (remote, error) {
		switch f := d.step("ssh: log in", ctx.Done()); {
		case ctx.Err() != nil:
			return nil, context.Cause(ctx)
		case f != succeeds && f != hangs:
			return nil, fmt.Errorf("ssh to %s: made to fail", to.Host)
		}
		return &sshTo{libvirtd: d, ended: make(chan struct{})}, nil
	}
}

func (s *sshTo) Dial(_, address string) (net.Conn, error) {
	what := filepath.Base(address)
	if strings.Contains(what, forIncoming) {
		what = "QEMU"
	}
	f := s.step("ssh: dial "+what, s.ended)
	select {
	case <-s.ended:
		return nil, net.ErrClosed
	default:
	}
	if f == fails {
		return nil, errors.New("ssh: rejected: administratively prohibited (open failed)")
	}
	var c net.Conn
	var err error
	switch what {
	case "libvirt-sock":
		c, err = net.Dial("unix", s.socket())
	case "QEMU":
		var far *net.UnixConn
		c, far, err = socketPair()
		if err == nil {
			go func() {
				defer far.Close()
				if n, err := io.Copy(io.Discard, far); err == nil && n == 1<<20 {
					io.WriteString(far, "got it")
				}
			}()
		}
	default:
		return nil, errors.New("ssh: rejected: connect failed (No such file or directory)")
	}
	if err != nil {
		return nil, err
	}
	if f == vanishes || f == forgets {
		c.Close()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conns = append(s.conns, c)
	return c, nil
}

func (s *sshTo) Run(ctx context.Context, command string) error {
	what := "rm"
	if strings.Contains(command, "mkdir") {
		what = "mkdir"
	}
	switch f := s.step("ssh: run "+what, ctx.Done()); {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case f == vanishes || f == forgets:
		s.Close()
		return io.EOF
	case f == fails:
		return errors.New("Process exited with status 2: csh: Undefined variable")
	}
	return nil
}

func (s *sshTo) Close() error {
	s.once.Do(func() { close(s.ended) })
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.conns {
		c.Close()
	}
	return nil
}
