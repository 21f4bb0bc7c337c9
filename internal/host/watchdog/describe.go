package watchdog

import (
	"context"
	"fmt"
	"net"
	"time"
)

// Describe asks the watchdog process for its device. It does not take control of the process.
func Describe(ctx context.Context, socket string) (Armed, error) {
	return askOnce(ctx, socket, request{Version: protocol, Describe: true})
}

// Expire is like Describe, but first gives the device one last keepalive, and then none for the given time. A device
// that works resets the host. A time of 0 ends the test.
func Expire(ctx context.Context, socket string, withhold time.Duration) (Armed, error) {
	return askOnce(ctx, socket, request{Version: protocol, Describe: true, Expire: &withhold})
}

func askOnce(ctx context.Context, socket string, r request) (Armed, error) {
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	c, err := new(net.Dialer).DialContext(ctx, "unix", socket)
	if err != nil {
		return Armed{}, err
	}
	context.AfterFunc(ctx, func() { c.Close() })
	var a answer
	if err = send(c, r); err == nil {
		err = next(lines(c), &a)
	}
	switch {
	case err != nil:
		return Armed{}, err
	case a.Armed == nil:
		return Armed{}, fmt.Errorf("the watchdog process answers %q; if it is from an older release, restart cmand", a.Error)
	}
	return *a.Armed, nil
}
