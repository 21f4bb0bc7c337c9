package watchdog

import (
	"context"
	"errors"
	"net"
)

// Describe asks the watchdog process for its device. It does not take control of the process.
func Describe(ctx context.Context, socket string) (Armed, error) {
	return askOnce(ctx, socket, request{Version: protocol, Describe: true})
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
		return Armed{}, errors.New(a.Error)
	}
	return *a.Armed, nil
}
