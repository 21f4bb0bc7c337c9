package ssh

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/crypto/ssh"

	"fangnetz/internal/sys/proc"
)

// If sshd does not forward sockets, `cmand relay SOCKET` connects an SSH session to the socket instead.
// The relay first prints one of these lines, after any output of the login scripts. The lines must not
// change, because different releases exchange them during a rolling upgrade.
const (
	relayConnected = "cmand-relay-1 connected\n"
	relayRefused   = "cmand-relay-1 refused\n"
)

const relayTimeout = 30 * time.Second // how long to wait for the relay's first line

var errNoListener = errors.New("the relay cannot connect to the socket")

// ServeRelay implements `cmand relay`. It connects to the UNIX socket and copies data between the socket and
// the SSH session's streams, `in` and `out`. It returns when the socket's peer closes.
func ServeRelay(socket string, in io.Reader, out io.Writer) error {
	c, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: socket})
	if err != nil {
		io.WriteString(out, relayRefused)
		return err
	}
	defer c.Close()
	if _, err := io.WriteString(out, relayConnected); err != nil {
		return err
	}
	go func() {
		Copy(c, in)
		c.CloseWrite()
	}()
	return Copy(out, c)
}

var copyBuffers = sync.Pool{New: func() any { return new([batchSize]byte) }}

// Copy is like io.Copy, with a buffer of batchSize bytes.
func Copy(dst io.Writer, src io.Reader) error {
	buffer := copyBuffers.Get().(*[batchSize]byte)
	defer copyBuffers.Put(buffer)
	// The wrappers hide ReadFrom and WriteTo, which use smaller buffers.
	_, err := io.CopyBuffer(struct{ io.Writer }{dst}, struct{ io.Reader }{src}, buffer[:])
	return err
}

// Dial connects to an address or a UNIX socket from the remote host. If sshd refuses a socket, Dial tries
// `cmand relay`, because sshd returns the same error for prohibited forwarding as for a missing socket. For a
// socket without a listener, it returns an *ssh.OpenChannelError.
func (c *Conn) Dial(network, address string) (net.Conn, error) {
	conn, err := c.Client.Dial(network, address)
	if err == nil {
		return stream{conn.(halfCloser), c.transport}, nil
	}
	refusal, refused := errors.AsType[*ssh.OpenChannelError](err)
	if !refused || network != "unix" {
		return nil, err
	}
	conn, relayErr := c.relay(address)
	switch {
	case relayErr == nil:
		return conn, nil
	case errors.Is(relayErr, errNoListener):
		return nil, &ssh.OpenChannelError{Reason: ssh.ConnectionFailed, Message: refusal.Message}
	case c.shut():
		return nil, fmt.Errorf("the remote sshd does not allow socket forwarding, and cmand relay failed (%v); "+
			"set AllowStreamLocalForwarding yes, AllowTcpForwarding yes and DisableForwarding no in its sshd_config", relayErr)
	}
	return nil, fmt.Errorf("%w, and cmand relay failed (%v); if the socket exists, check authorized_keys for restrict or no-port-forwarding", err, relayErr)
}

// forwardsNone is a shell script that succeeds if sshd_config prohibits socket forwarding.
const forwardsNone = `PATH=$PATH:/usr/sbin:/sbin; set -- $SSH_CONNECTION
sshd -T -C "user=$(id -un),host=$1,addr=$1,laddr=$3,lport=$4" 2>/dev/null | grep -Eiq "^(disableforwarding yes|allow(streamlocal|tcp)forwarding (no|remote))"`

func (c *Conn) forwardingProhibited() bool {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	return c.Run(ctx, Script(forwardsNone)) == nil
}

// relay starts a relay to the socket, and returns once the remote end has connected to it.
func (c *Conn) relay(socket string) (net.Conn, error) {
	s, carrier, err := c.session()
	if err != nil {
		return nil, err
	}
	r := &relayConn{session: s, socket: net.UnixAddr{Name: socket, Net: "unix"}}
	if err := r.start(); err != nil {
		s.Close()
		return nil, err
	}
	return stream{r, carrier.transport}, nil
}

// relayConn is the local end of a relay. Like a forwarded socket, it has no deadlines.
type relayConn struct {
	session *ssh.Session
	socket  net.UnixAddr
	in      io.WriteCloser
	out     *bufio.Reader
}

func (r *relayConn) start() error {
	late := time.AfterFunc(relayTimeout, func() { r.Close() })
	defer late.Stop()
	stderr := oneLine{proc.Head(256)}
	r.session.Stderr = stderr
	in, inErr := r.session.StdinPipe()
	out, outErr := r.session.StdoutPipe()
	if err := errors.Join(inErr, outErr); err != nil {
		return err
	}
	r.in, r.out = in, bufio.NewReader(out)
	if err := r.session.Start(Script("PATH=$PATH:/usr/sbin:/sbin; exec cmand relay " + Quote(r.socket.Name))); err != nil {
		return err
	}
	for {
		switch line, err := r.out.ReadSlice('\n'); {
		case strings.HasSuffix(string(line), relayConnected):
			return nil
		case strings.HasSuffix(string(line), relayRefused):
			return errNoListener
		case err != nil && !errors.Is(err, bufio.ErrBufferFull):
			r.session.Wait() // wait until stderr is complete
			return fmt.Errorf("it did not start: %q", stderr.String())
		}
	}
}

func (r *relayConn) Read(p []byte) (int, error)       { return r.out.Read(p) }
func (r *relayConn) Write(p []byte) (int, error)      { return r.in.Write(p) }
func (r *relayConn) CloseWrite() error                { return r.in.Close() }
func (r *relayConn) Close() error                     { return r.session.Close() }
func (r *relayConn) LocalAddr() net.Addr              { return &net.UnixAddr{Name: "@", Net: "unix"} }
func (r *relayConn) RemoteAddr() net.Addr             { return &r.socket }
func (r *relayConn) SetDeadline(time.Time) error      { return os.ErrNoDeadline }
func (r *relayConn) SetReadDeadline(time.Time) error  { return os.ErrNoDeadline }
func (r *relayConn) SetWriteDeadline(time.Time) error { return os.ErrNoDeadline }
