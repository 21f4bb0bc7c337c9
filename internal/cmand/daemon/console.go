package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"fangnetz/internal/api/server"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

const (
	maxConsoles     = 16               // streams on one node, including those that it relays
	consoleOpenTime = 30 * time.Second // includes the SSH login
	consoleNoteTime = 10 * time.Second
)

// PeerDialer connects to the cmand of another node, with the SSH settings of a VM. The connection ends with ctx.
type PeerDialer func(ctx context.Context, vm *conf.VM, node string) (net.Conn, error)

func (dial PeerDialer) client(vm *conf.VM, node string) *wire.Client {
	return wire.Over(func(ctx context.Context) (net.Conn, error) {
		return dial(ctx, vm, node)
	})
}

// consoles implements wire.ConsoleBackend. The streams pass through neither the event loop nor corosync.
// The owner of the VM records an opening, so that no request can avoid the entry. The viewer's node records the
// closing, because it survives a failover.
type consoles struct {
	*link
	openDisplay func(ctx context.Context, name string) (cluster.Display, error)
	dialPeer    PeerDialer
	watchStatus func(context.Context, func(wire.Event) error) error

	streamsMu sync.Mutex
	streams   []*consoleStream
}

// consoleRoute says who opens a console, and where the VM runs.
type consoleRoute struct {
	service, user string
	vm            *conf.VM
	owner         cluster.NodeID
	ownerName     string
}

// consoleStream is one of the maxConsoles streams. Its Display is zero until it is connected.
type consoleStream struct {
	cluster.Display
	consoleRoute
	end context.CancelCauseFunc
}

func (s *consoleStream) Close() error {
	s.end(nil)
	return nil
}

func consolePermission(c *conf.Config) wire.Permission {
	if c.OperatorConsole {
		return wire.Operate
	}
	return wire.Configure
}

// ConsolePermission returns the level that <rm console> requires.
func (c *consoles) ConsolePermission(ctx context.Context) wire.Permission {
	needed := wire.Configure
	c.query(ctx, func() { needed = consolePermission(c.conf()) })
	return needed
}

// routeConsole checks a request against the current configuration and state.
func (c *consoles) routeConsole(ctx context.Context, q wire.ConsoleRequest, caller string) (r consoleRoute, err error) {
	var config *conf.Config
	if !c.query(ctx, func() { config, r.user = c.conf(), cmp.Or(q.For, c.userAtNode(caller)) }) {
		return r, errStopping
	}
	if r.owner, err = c.vmOwner(ctx, q.Service); err != nil {
		return r, err
	}
	svc, owner, relayed := config.Service(q.Service), config.NodeByID(r.owner), q.For != ""
	switch {
	case relayed && q.Permission < wire.Configure:
		return r, &wire.Refusal{Code: wire.Denied, Message: "only an administrator may relay a console"}
	case q.Permission < consolePermission(config):
		return r, &wire.Refusal{Code: wire.Denied, Message: `only administrators may open a console, unless cluster.conf has <rm console="operators">`}
	case svc == nil || svc.VM == nil:
		return r, &wire.Refusal{Code: wire.Invalid, Message: "cluster.conf has no VM " + q.Service}
	case owner == nil:
		return r, &wire.Refusal{Code: wire.Busy, Message: q.Service + " is not running"}
	case relayed && r.owner != c.self:
		return r, movedTo(q.Service, owner.Name)
	}
	r.service, r.vm, r.ownerName = q.Service, svc.VM, owner.Name
	return r, nil
}

func movedTo(service, node string) error {
	return &wire.Refusal{Code: wire.Busy, Message: service + " has moved to " + node}
}

// Console connects to the display of a VM on any node.
func (c *consoles) Console(ctx context.Context, q wire.ConsoleRequest) (io.ReadWriteCloser, error) {
	caller := server.Caller(ctx)
	route, err := c.routeConsole(ctx, q, caller)
	if err != nil {
		return nil, err
	}
	ctx, end := context.WithCancelCause(ctx)
	s := &consoleStream{consoleRoute: route, end: end}
	if err := c.admitConsole(s); err != nil {
		end(err)
		return nil, err
	}
	go func() { end(c.superviseConsole(ctx, q, route.owner)) }()
	late := time.AfterFunc(consoleOpenTime, func() { end(errLate) })
	defer late.Stop()
	reason := ""
	if q.For != "" {
		reason = "relayed by " + caller
	}
	display, err := c.connectConsole(ctx, route, reason)
	if err != nil {
		end(err)
		c.dropConsole(s)
		return nil, route.refusal(context.Cause(ctx))
	}
	c.streamsMu.Lock()
	s.Display = display
	c.streamsMu.Unlock()
	context.AfterFunc(ctx, func() {
		display.Close()
		if c.dropConsole(s); q.For == "" {
			c.noteConsoleClosed(ctx, route)
		}
	})
	return s, nil
}

// superviseConsole returns when a stream must end, because the user has lost the permission or the VM its owner.
// A dead owner closes no connection.
func (c *consoles) superviseConsole(ctx context.Context, q wire.ConsoleRequest, owner cluster.NodeID) error {
	return c.watchStatus(ctx, func(wire.Event) error {
		now, err := c.routeConsole(ctx, q, "")
		if err == nil && now.owner != owner {
			return movedTo(q.Service, now.ownerName)
		}
		return err
	})
}

func (c *consoles) connectConsole(ctx context.Context, r consoleRoute, reason string) (cluster.Display, error) {
	if r.owner != c.self {
		stream, err := c.dialPeer.client(r.vm, r.ownerName).Console(ctx, wire.ConsoleRequest{Service: r.service, For: r.user})
		return cluster.Display{ReadWriteCloser: stream}, peerError(err)
	}
	display, err := c.openDisplay(ctx, strings.TrimPrefix(r.service, "vm:"))
	if err != nil {
		return display, err
	}
	if err = c.noteConsole(ctx, cluster.EntryConsoleOpen, r, reason); err != nil {
		display.Close()
	}
	return display, err
}

// peerError rewords the refusals of another node that are not about the user's request.
func peerError(err error) error {
	switch {
	case errors.Is(err, &wire.Refusal{Code: wire.Denied}):
		return errors.New("the SSH user is neither root nor in the admin_group there")
	case errors.Is(err, &wire.Refusal{Code: wire.BadRequest}):
		return fmt.Errorf("the node may run an older release: %v", err)
	}
	return err
}

// refusal gives an error the code from which a client sees whether to try again.
func (r consoleRoute) refusal(err error) error {
	if refusal, ok := errors.AsType[*wire.Refusal](err); ok {
		return refusal
	}
	code := wire.Invalid
	switch {
	case errors.Is(err, cluster.ErrNoDisplay):
		code = wire.Unsupported
	case errors.Is(err, cluster.ErrDisplayBusy):
		code = wire.Busy
	}
	return &wire.Refusal{Code: code, Message: fmt.Sprintf("cannot open the console of %s on %s: %v", r.service, r.ownerName, err)}
}

func (c *consoles) admitConsole(s *consoleStream) error {
	c.streamsMu.Lock()
	defer c.streamsMu.Unlock()
	if len(c.streams) >= maxConsoles {
		return &wire.Refusal{Code: wire.TooMany, Message: fmt.Sprintf("%d consoles are open on node %d; close one of them", maxConsoles, c.self)}
	}
	c.streams = append(c.streams, s)
	return nil
}

func (c *consoles) dropConsole(s *consoleStream) {
	c.streamsMu.Lock()
	defer c.streamsMu.Unlock()
	c.streams = slices.DeleteFunc(c.streams, func(other *consoleStream) bool { return other == s })
}

// noteConsole writes an entry to the log and the history. Without quorum, or with a member of an older release,
// only the log has it.
func (c *consoles) noteConsole(ctx context.Context, what cluster.EntryKind, r consoleRoute, reason string) error {
	c.log.Info(string(what), "service", r.service, "by", r.user, "owner", r.ownerName, "reason", reason)
	ctx, cancel := context.WithTimeoutCause(ctx, consoleNoteTime, errors.New("the history entry was not stored in time"))
	defer cancel()
	replicated := false
	if !c.query(ctx, func() { m := c.core.Manager(); replicated = m != nil && m.Quorate }) {
		return errStopping
	}
	if !replicated {
		return nil
	}
	_, err := c.request(ctx, func(id string) rgmanager.Event {
		return rgmanager.Noted{ID: id, Entry: cluster.Entry{Service: r.service, What: what, By: r.user, From: c.self, Reason: reason}}
	})
	return err
}

// noteConsoleClosed records the end of the stream that had the context `ended`.
func (c *consoles) noteConsoleClosed(ended context.Context, r consoleRoute) {
	reason := ""
	if refusal, ok := errors.AsType[*wire.Refusal](context.Cause(ended)); ok {
		reason = refusal.Message
	}
	_ = c.noteConsole(context.WithoutCancel(ended), cluster.EntryConsoleClose, r, reason) // the log has the entry
}

// Viewers asks the owner of a VM who is connected to its display.
func (c *consoles) Viewers(ctx context.Context, q wire.ConsoleRequest) (wire.Viewers, error) {
	v := wire.Viewers{Users: []string{}}
	r, err := c.routeConsole(ctx, q, server.Caller(ctx))
	if err != nil {
		return v, err
	}
	if r.owner != c.self {
		if v, err = c.dialPeer.client(r.vm, r.ownerName).Viewers(ctx, wire.ConsoleRequest{Service: r.service, For: r.user}); err != nil {
			err = r.refusal(peerError(err))
		}
		return v, err
	}
	c.streamsMu.Lock()
	defer c.streamsMu.Unlock()
	for _, s := range c.streams {
		if connected := s.ReadWriteCloser != nil; connected && s.service == q.Service {
			v.Users, v.Keymap = append(v.Users, s.user), s.Keymap
		}
	}
	return v, nil
}
