package hypervisor

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/model/cluster"
)

// wantSettled ends all hangs, and checks I33 once the source has cleaned up.
func (p *pair) wantSettled(t *testing.T, name string) {
	t.Helper()
	p.goOn()
	eventually(t, "the cleanup", func() error {
		if left, _ := os.ReadDir(switchoverDir(p.host.runDir)); len(left) > 0 {
			return fmt.Errorf("left: %v", left)
		}
		return nil
	})
	if m, _, _ := p.host.VM(t.Context(), name); m.InTransition() {
		t.Errorf("a paused copy is left on the source; steps: %q", p.steps())
	}
	if p.source.resumes(name) > 0 && p.target.resumes(name) > 0 {
		t.Errorf("both sides have resumed the guest; steps: %q", p.steps())
	}
}

func TestFateOfTheFinishCall(t *testing.T) {
	for f, want := range map[fate]struct{ source, target bool }{
		fails:    {source: true},
		forgets:  {target: true},
		vanishes: {}, // the source cannot tell that from a guest that has run and ended
	} {
		p := newPair(t)
		p.host.limits = defaultLimits
		p.onceAt("target: finish", 1, f)
		err := p.host.Migrate(t.Context(), vm("web"), "host2", nil)
		p.wantSettled(t, "web")
		if here, there := p.source.runs("web"), p.target.runs("web"); here != want.source || there != want.target || there != (err == nil) {
			t.Errorf("%s: Migrate = %v; the VM runs here: %v, there: %v", f, err, here, there)
		}
		if p.taken("source: destroy") > 0 {
			t.Errorf("%s: the source's copy was destroyed, which takes the images from the target", f)
		}
	}
}

func TestFinishCallWaitsForALiveTarget(t *testing.T) {
	p := newPair(t)
	p.host.limits = defaultLimits
	p.decide(func(step string) fate {
		if step == "target: look up" && slices.Contains(p.seen, "source: migrate") {
			return vanishes
		}
		return succeeds
	})
	wantOutcome(t, p.host.Migrate(t.Context(), vm("web"), "host2", nil), StillHere, "does not answer at the switchover")
	wantState(t, p.host, "web", "running")
}

func TestNextCmandSettles(t *testing.T) {
	const paused, byUser, byMigration = 3, 1, 2
	for name, c := range map[string]struct {
		handover          cluster.Handover
		id, state, reason uint32
		want              string
	}{
		"before the finish call":      {cluster.HandoverPending, 1, paused, byMigration, "running"},
		"after a refusal":             {cluster.HandoverRefused, 1, paused, byMigration, "running"},
		"after the finish call":       {cluster.HandoverSent, 1, paused, byMigration, "shut off"},
		"suspended, before the call":  {cluster.HandoverPending, 1, paused, byUser, "paused"},
		"suspended, after the call":   {cluster.HandoverSent, 1, paused, byUser, "shut off"},
		"resumed by an administrator": {cluster.HandoverSent, 1, 1, 5, "running"},
		"a later run":                 {cluster.HandoverSent, 7, paused, byUser, "paused"},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPair(t)
			p.host.limits = defaultLimits
			s, err := p.host.beginSwitchover(t.Context(), p.host.all()[0], "web")
			if err != nil {
				t.Fatal(err)
			}
			s.journal.ID = uint(c.id)
			if err := s.store(c.handover); err != nil {
				t.Fatal(err)
			}
			if c.reason == byMigration { // these cases have a full /run
				s.journal.Handover = c.handover
				if err := s.journal.writeLink(s.file); err != nil {
					t.Fatal(err)
				}
			}
			p.source.set("web", c.state, c.reason, true)
			p.host = Open(Options{URI: p.host.uri, SocketDir: p.host.socketDir, RunDir: p.host.runDir})
			defer p.host.Close()
			p.wantSettled(t, "web")
			wantState(t, p.host, "web", c.want)
			if p.taken("source: destroy") > 0 {
				t.Error("the source's copy was destroyed, which takes the images from the target")
			}
		})
	}
}

func TestJournalAsALink(t *testing.T) {
	dir := t.TempDir()
	for seed := range uint64(50) {
		r := rand.New(rand.NewPCG(seed, 0))
		word := func(longest int) (text string) {
			for range 1 + r.IntN(longest) {
				text += string(`a %"\:?.`[r.IntN(8)])
			}
			return text
		}
		want := switchoverJournal{switchoverFormat, word(70), word(50), uint(r.Uint32()), cluster.HandoverPending}
		file := filepath.Join(dir, journalName(want.VM))
		for _, write := range []func(string) error{want.writeLink, want.write, want.writeLink} {
			writeErr := write(file)
			link, _ := os.Readlink(file)
			if got, err := readSwitchoverJournal(file); got != want || errors.Join(writeErr, err) != nil || len(link) > 127 {
				t.Fatalf("seed %d: read %+v from %q, %v, %v; want %+v", seed, got, link, writeErr, err, want)
			}
		}
	}
}

// libvirt refuses a migration until it has noticed that the connection of the previous one is closed.
func TestLeftoverIsNotDestroyedAfterOneRefusal(t *testing.T) {
	p := newPair(t)
	p.host.limits = defaultLimits
	p.source.set("web", 3, 2, true)
	p.onceAt("source: begin", 1, fails)
	s := newSwitchover("", switchoverJournal{switchoverFormat, "web", p.host.uri, 1, cluster.HandoverSent})
	p.host.switchovers.Store("web", s)
	p.host.settle(s)
	p.wantSettled(t, "web")
	wantState(t, p.host, "web", "shut off")
	if p.taken("source: destroy") > 0 || p.taken("source: begin") != 2 {
		t.Errorf("steps: %q; want a second attempt instead of a destroy", p.steps())
	}
}

func TestDestroyOfALeftoverIsLogged(t *testing.T) {
	p, logged := newPair(t), ""
	p.host.limits, p.host.socketDir = defaultLimits, "/dev/null/sockets"
	p.host.note = func(_, text string) { logged += text }
	p.source.set("web", 3, 2, true)
	err := p.host.endCopy(t.Context(), p.host.all()[0], "web", true)
	if err != nil || p.taken("source: destroy") != 1 || !strings.Contains(logged, "has not ended it (cannot create") {
		t.Errorf("endCopy = %v, and logs %q; steps: %q", err, logged, p.steps())
	}
}

func TestLeftoverOfASuspendedGuestIsNotResumed(t *testing.T) {
	p := newPair(t)
	p.host.limits = defaultLimits
	p.source.set("web", 3, 1, true)
	p.host.switchovers.Store("web", newSwitchover("", switchoverJournal{Handover: cluster.HandoverSent}))
	if err := p.host.Control(t.Context(), "web", cluster.Resume); err == nil {
		t.Error("the request to resume it has succeeded")
	}
	if err := p.host.Stop(t.Context(), vm("web")); err != nil || p.source.resumes("web") > 0 {
		t.Errorf("Stop = %v; steps: %q", err, p.steps())
	}
}

func TestOnlyTheDriverRefusesAHandover(t *testing.T) {
	for origin, want := range map[libvirt.ErrorDomain]cluster.Handover{
		libvirt.FROM_QEMU: cluster.HandoverRefused, libvirt.FROM_LOCKING: cluster.HandoverRefused,
		libvirt.FROM_RPC: cluster.HandoverSent, libvirt.FROM_REMOTE: cluster.HandoverSent,
	} {
		var reply bytes.Buffer
		writeCall(&reply, rpcHead{program: rpcProgram, proc: rpcFinish, kind: 1, status: 1}, xdr(uint32(1), uint32(origin)))
		s := newSwitchover("", switchoverJournal{Handover: cluster.HandoverSent})
		if s.finishReply(reply.Bytes()); s.handover() != want {
			t.Errorf("after an error from %d, the handover is %s; want %s", origin, s.handover(), want)
		}
	}
}

type recordingConn struct {
	net.Conn
	got *bytes.Buffer
}

func (c recordingConn) Write(p []byte) (int, error) { return c.got.Write(p) }

// However the stream is split, all messages before a refused one pass, and no byte of that one.
func TestFilteredConn(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 0))
		var stream, got bytes.Buffer
		for range r.IntN(5) {
			writeCall(&stream, rpcHead{program: rpcProgram, proc: r.Uint32N(rpcFinish)}, make([]byte, 4*r.IntN(30)))
		}
		passed := bytes.Clone(stream.Bytes())
		if seed%2 == 0 {
			writeCall(&stream, rpcHead{program: rpcProgram, proc: rpcFinish}, xdr(uint32(0)))
		} else {
			stream.Write(xdr(r.Uint32N(rpcHeader)))
		}
		c := filtered(recordingConn{got: &got}, func(m message) error {
			if m.is(rpcFinish) {
				return errors.New("refused")
			}
			return nil
		})
		var err error
		for stream.Len() > 0 && err == nil {
			_, err = c.Write(stream.Next(1 + r.IntN(100)))
		}
		if err == nil || !bytes.Equal(got.Bytes(), passed) {
			t.Errorf("seed %d: %d bytes have passed, %v; want %d and an error", seed, got.Len(), err, len(passed))
		}
	}
}
