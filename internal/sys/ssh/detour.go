package ssh

import (
	"cmp"
	"context"
	"net"
	"time"
)

// headStart is how long a name may take to accept a connection before the next is tried too. It allows one lost SYN.
const headStart = 1500 * time.Millisecond

// detours returns the settings for the other names of a destination.
func (d *Dialer) detours(ctx context.Context, to Destination) (all []sshOptions) {
	if d.Names == nil || to.Via != "" {
		return nil
	}
	names := d.Names(cmp.Or(to.Node, to.Host))
	for i, name := range names {
		if name == to.Host {
			continue
		}
		other := to
		if other.Host = names[0]; i > 0 {
			other.Via = name
		}
		if s, err := d.settings(ctx, other); err == nil {
			s.detour = name
			all = append(all, s)
		}
	}
	return all
}

// attempt is the result of connecting with some settings.
type attempt struct {
	conn     net.Conn
	settings sshOptions
	err      error
}

// reach connects to the first name of a host that accepts, and returns the settings for that name. It returns the error
// of the requested name if none does. A failed login is no reason to try another name, so it is not part of the race.
func (d *Dialer) reach(ctx context.Context, s sshOptions) (net.Conn, sshOptions, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results, returned := make(chan attempt), make(chan struct{})
	defer close(returned)
	pending := 0
	try := func(s sshOptions) {
		pending++
		go func() {
			conn, err := d.connect(ctx, s)
			select {
			case results <- attempt{conn, s, err}:
			case <-returned:
				if err == nil {
					conn.Close()
				}
			}
		}()
	}
	try(s)
	var failure error
	var waiting []sshOptions
	for list := s.detours; pending > 0; {
		select {
		case a := <-results:
			if a.err == nil {
				return a.conn, a.settings, nil
			}
			if pending--; a.settings.detour == s.detour {
				failure = a.err
			}
		case <-time.After(headStart):
		}
		if list != nil { // not earlier, because it reads files
			waiting, list = list(ctx), nil
		}
		if len(waiting) > 0 {
			try(waiting[0])
			waiting = waiting[1:]
		}
	}
	return nil, s, failure
}
