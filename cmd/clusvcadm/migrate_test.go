package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/wiretest"
)

// moving is a fake cmand that is half-way through a migration until it was
// watched.
type moving struct {
	fakeCmand
	watched chan bool
	shown   chan bool // closed when the progress is on the terminal; nil without one
}

func (m *moving) Act(context.Context, wire.Action) (wire.Answer, error) {
	timeout := time.Minute
	if m.shown == nil {
		timeout = 200 * time.Millisecond // no watcher is expected
	}
	select {
	case <-m.watched:
	case <-time.After(timeout):
	}
	return wire.Answer{Owner: 2}, nil
}

func (m *moving) Watch(ctx context.Context, emit func(wire.Event) error) error {
	err := emit(wire.Event{Migrations: []cluster.Migration{{Service: "vm:web", From: 1, To: 2,
		Progress: cluster.Progress{Total: 400 << 20, Remaining: 100 << 20, Rate: 50 << 20, DirtyRate: 25 << 20, Pass: 2, Throttle: 30}}}})
	if m.shown != nil {
		<-m.shown
	}
	close(m.watched)
	<-ctx.Done()
	return err
}

// readTerminal collects the terminal's output until the other end is closed.
func (m *moving) readTerminal(master io.Reader) <-chan string {
	seen := make(chan string, 1)
	go func() {
		r := bufio.NewReader(master)
		progress, _ := r.ReadString('%')
		close(m.shown)
		rest, _ := io.ReadAll(r)
		seen <- progress + string(rest)
	}()
	return seen
}

const migrated = "Trying to migrate vm:web to node2..."

func (m *moving) begin(t *testing.T) {
	m.Rgmanager.Reachable = true
	m.Nodes = append(m.Nodes, struct {
		Name   string
		ID     cluster.NodeID
		Online bool
		Local  bool
	}{"node2", 2, true, false})
	m.watched = make(chan bool)
	wiretest.Serve(t, m, true)
}

func TestMigrationIsFollowedOnATerminal(t *testing.T) {
	m := &moving{shown: make(chan bool)}
	m.begin(t)
	master, slave := terminal(t)
	seen := m.readTerminal(master)
	c := fixed()
	c.stdout = slave
	if status := c.run(t.Context(), []string{"clusvcadm", "-M", "vm:web", "-m", "node2"}); status != 0 {
		t.Errorf("exit status %d", status)
	}
	slave.Close()
	want := migrated + "\r\n\r\x1b[K 75 %, 50 MiB/s, dirty 25 MiB/s, 4s left, throttled 30 %" +
		fmt.Sprintf("\r\x1b[K\x1b[A\x1b[%dG", len(migrated)+1) + "Success\r\n"
	if got := <-seen; got != want {
		t.Errorf("on a terminal: %q\nwant           %q", got, want)
	}
}

func TestMigrationIsNotFollowedInAPipe(t *testing.T) {
	m := new(moving)
	m.begin(t)
	if got := runAs(fixed(), "-M", "vm:web", "-m", "node2"); got != (result{migrated + "Success\n", "", 0}) {
		t.Errorf("in a pipe: %+v", got)
	}
	select {
	case <-m.watched:
		t.Error("cmand was watched for nobody to see")
	default:
	}
}

// leaving is a fake cmand that drains node 1 of a machine.
type leaving struct{ moving }

func (l *leaving) Status(context.Context) (cluster.Status, error) {
	st, err := l.fakeCmand.Status(context.Background())
	st.Services = []cluster.Service{{Name: "vm:web", State: cluster.Started, Owner: 1}}
	select {
	case <-l.watched:
		st.Services[0].Owner = 2
	default:
	}
	return st, err
}

func TestDrainIsFollowedOnATerminal(t *testing.T) {
	l := &leaving{moving{shown: make(chan bool)}}
	l.Nodes = append(l.Nodes, struct {
		Name   string
		ID     cluster.NodeID
		Online bool
		Local  bool
	}{"node1", 1, true, true})
	l.Rgmanager.Reachable = true
	l.watched = make(chan bool)
	wiretest.Serve(t, l, true)
	master, slave := terminal(t)
	seen := l.readTerminal(master)
	c := fixed()
	c.stdout = slave
	if status := c.run(t.Context(), []string{"clusvcadm", "--drain", "node1"}); status != 0 {
		t.Errorf("exit status %d", status)
	}
	slave.Close()
	const clear = "\r\x1b[K"
	want := "Draining node1: 1 service running\r\n" +
		clear + "vm:web is migrating from node1 to (null)\r\n[0/1 moved]  75 %, 50 MiB/s, dirty 25 MiB/s, 4s left (vm:web 75 %)" + clear +
		clear + "vm:web is now running on (null), 0 left\r\n" + clear +
		"node1 is drained: no service will start on it until you run clusvcadm --undrain\r\n"
	if got := <-seen; got != want {
		t.Errorf("on a terminal: %q\nwant           %q", got, want)
	}
}

// objecting is a fake cmand that refuses, and says why.
type objecting struct{ fakeCmand }

func (*objecting) Act(context.Context, wire.Action) (wire.Answer, error) {
	return wire.Answer{Result: cluster.InvalidOperation, Problem: "it is disabled"}, nil
}

// A person is told why; a script hears what the original said.
func TestRefusalIsExplainedOnATerminal(t *testing.T) {
	o := new(objecting)
	o.Rgmanager.Reachable = true
	wiretest.Serve(t, o, true)
	const text = "Trying to relocate service:web...Invalid operation for resource\n"
	if got := runAs(fixed(), "-r", "web"); got != (result{text, "", 248}) {
		t.Errorf("in a pipe: %+v", got)
	}
	for _, mode := range []compatMode{compatOf(cluster.Release318), compatOf(cluster.Release2)} {
		master, slave := terminal(t)
		c := fixed()
		c.stdout, c.stderr, c.compat = io.Discard, slave, mode
		c.run(t.Context(), []string{"clusvcadm", "-r", "web"})
		slave.Close()
		want := ""
		if mode.release == cluster.Release318 {
			want = "it is disabled\r\n"
		}
		if seen, _ := io.ReadAll(master); string(seen) != want {
			t.Errorf("release %d, on a terminal: %q; want %q", mode.release, seen, want)
		}
	}
}

func TestProgressWords(t *testing.T) {
	if got := describe(cluster.Progress{}); !strings.HasPrefix(got, "  0 %,") {
		t.Errorf("before the first reading: %q", got)
	}
}

func TestDrainCountsWithoutMigrations(t *testing.T) {
	st := cluster.Status{Services: []cluster.Service{{Name: "service:a", State: cluster.Started, Owner: 1}, {Name: "vm:b", State: cluster.Started, Owner: 1}}}
	m := newMoves(st, 1, false)
	st.Services[0].Owner = 2
	m.lines(wire.Event{Status: st})
	if got, want := m.count(), "[1/2 moved] "; got != want {
		t.Errorf("count = %q; want %q", got, want)
	}
}

func TestDrainProgressCoversAllVMs(t *testing.T) {
	var st cluster.Status
	for _, name := range []string{"vm:done", "vm:moving", "vm:waiting", "service:web"} {
		st.Services = append(st.Services, cluster.Service{Name: name, State: cluster.Started, Owner: 1})
	}
	m := newMoves(st, 1, false)
	var ev wire.Event
	for _, name := range []string{"vm:done", "vm:moving"} {
		ev.Migrations = []cluster.Migration{{Service: name, From: 1, Progress: cluster.Progress{Total: 800 << 20, Remaining: 400 << 20, Rate: 10 << 20}}}
		m.lines(ev)
	}
	if got, want := m.progress(ev), " 50 %, 10 MiB/s, 2m0s left (vm:moving 50 %)"; got != want {
		t.Errorf("progress = %q; want %q", got, want)
	}
	ev.Status.Services = []cluster.Service{{Name: "vm:waiting", State: cluster.Started, Owner: 2}}
	m.lines(ev)
	if got, want := m.progress(ev), " 83 %, 10 MiB/s, 40s left (vm:moving 50 %)"; got != want {
		t.Errorf("after a migration without a reading, progress = %q; want %q", got, want)
	}
}

// terminal returns both ends of a new terminal of 80 columns.
func terminal(t *testing.T) (master, slave *os.File) {
	t.Helper()
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { master.Close() })
	if err := unix.IoctlSetPointerInt(int(master.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	n, err := unix.IoctlGetInt(int(master.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	if slave, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", n), os.O_RDWR|unix.O_NOCTTY, 0); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { slave.Close() })
	if err := unix.IoctlSetWinsize(int(slave.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 24, Col: 80}); err != nil {
		t.Fatal(err)
	}
	return master, slave
}
