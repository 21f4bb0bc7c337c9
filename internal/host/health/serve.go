package health

import (
	"context"
	"io"
	"net/rpc"
	"net/rpc/jsonrpc"
	"time"

	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/cluster"
)

// Serve is the main function of the child process cmand-probe: it answers JSON-RPC requests. It returns as
// soon as the input ends, which happens when cmand exits for any reason.
func (l *Local) Serve(ctx context.Context, in io.Reader, out io.Writer) error {
	server := rpc.NewServer()
	if err := server.RegisterName("Local", methods{ctx, l}); err != nil {
		return err
	}
	// The pipe lets Serve detect the end of the input. ServeCodec would first wait for outstanding
	// requests.
	requests, relay := io.Pipe()
	defer relay.Close()
	go server.ServeCodec(jsonrpc.NewServerCodec(duplex{requests, out}))
	_, err := io.Copy(relay, in)
	return err
}

// duplex combines two pipes into one connection.
type duplex struct {
	io.ReadCloser
	io.Writer
}

// methods adapts a Local to the method signatures that net/rpc requires.
type methods struct {
	ctx   context.Context
	local *Local
}

type probeArgs = struct {
	Target  readiness.Target
	Timeout time.Duration
}

func (m methods) Check(req readiness.Request, report *readiness.Report) (err error) {
	*report, err = m.local.Check(m.ctx, req)
	return err
}

func (m methods) Probe(args probeArgs, result *Result) (err error) {
	*result, err = m.local.Probe(m.ctx, args.Target, args.Timeout)
	return err
}

func (m methods) Examine(_ struct{}, found *cluster.Examination) (err error) {
	*found, err = m.local.Examine(m.ctx)
	return err
}
