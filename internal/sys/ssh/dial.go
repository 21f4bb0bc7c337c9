// Package ssh connects to other hosts as OpenSSH's ssh would, using the same options, known hosts and
// private keys (ssh_config(5), sshd(8) "SSH_KNOWN_HOSTS FILE FORMAT"). It is not interactive: wherever ssh
// would prompt the user, this package refuses.
package ssh

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/crypto/ssh"

	"fangnetz/internal/sys/wait"
)

const tryAgain = time.Second // delay before retrying after a host has rejected the connection

// ErrNoConnection matches the error of a host that was unreachable, or that refused the connection before a login.
var ErrNoConnection = errors.New("no SSH connection")

// unreached is the error of the transport connection.
type unreached struct{ error }

func (u unreached) Unwrap() []error { return []error{u.error, ErrNoConnection} }

// Destination identifies a host as an ssh command line would.
type Destination struct {
	Host string // a host name, or an alias from ~/.ssh/config
	User string // if empty, the configured user
	Port string // if empty, the configured port
	Key  string // private key file to log in with; if empty, the configured keys
	Any  bool   // trust any host key, like StrictHostKeyChecking no
	Node string // the name under which Dialer.Names knows the host, if that is not Host
	Via  string // an address to connect to instead; the settings and the host key remain those of Host
}

// Dialer connects to other hosts as the current user's ssh command would. It is safe for concurrent use.
type Dialer struct {
	File string            // the only config file (ssh -F); if empty, the user and system files
	Warn func(text string) // reports ignored content in a file, once until the warning changes; may be nil
	// Names returns all names of the host that has a name. The first is the one that the SSH settings and known_hosts
	// list. The others are tried if a name is unreachable. Names may be nil.
	Names func(name string) []string

	ssh    string // the ssh program; if empty, "ssh"
	mu     sync.Mutex
	warned map[string]string // the last warning, by file
}

// warn reports a problem in a file, unless text repeats the last warning for that file. An empty text
// means that the file has no problem, and resets the last warning.
func (d *Dialer) warn(file, text string) {
	d.mu.Lock()
	news := d.warned[file] != text
	if d.warned == nil {
		d.warned = map[string]string{}
	}
	d.warned[file] = text
	d.mu.Unlock()
	if news && text != "" && d.Warn != nil {
		d.Warn(text)
	}
}

// Dial connects and logs in with a private key. The error names the host, its address and the cause.
func (d *Dialer) Dial(ctx context.Context, to Destination) (*Conn, error) {
	s, err := d.settings(ctx, to)
	if err != nil {
		return nil, fmt.Errorf("ssh to %s: %w", to.Host, err)
	}
	s.detours = func(ctx context.Context) []sshOptions { return d.detours(ctx, to) }
	c, err := d.dial(ctx, s)
	if err != nil {
		return nil, fmt.Errorf("ssh to %s (%s@%s): %w", to.Host, s.user, net.JoinHostPort(s.host, s.port), err)
	}
	return c, nil
}

func (d *Dialer) settings(ctx context.Context, to Destination) (sshOptions, error) {
	o, err := d.options(ctx, to)
	if err != nil {
		return sshOptions{}, err
	}
	s, err := o.resolve(to)
	if to.Via != "" { // the settings that choose a path are meant for the other network
		s.via, s.network, s.bind, s.device, s.proxy, s.jump = to.Via, "tcp", "", "", "", ""
	}
	return s, err
}

// dial logs in within s.timeout. It retries if the host closes the connection before sending its SSH
// banner. sshd does that at random when many clients log in at once (sshd_config(5), "MaxStartups").
func (d *Dialer) dial(ctx context.Context, s sshOptions) (*Conn, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, s.timeout, fmt.Errorf("timed out after %v", s.timeout))
	defer cancel()
	var last error
	until, _ := ctx.Deadline()
	for {
		c, err := d.login(ctx, s)
		switch _, away := errors.AsType[rejectedError](err); {
		case err == nil:
			return c, nil
		case away:
			last = err
		case last == nil || time.Now().Before(until):
			return nil, err
		}
		if wait.Sleep(ctx, tryAgain) != nil {
			return nil, last
		}
	}
}

// rejectedError reports that the host closed the connection before its SSH banner. `text` holds the text that
// the host sent instead, if any.
type rejectedError struct{ text string }

func (rejectedError) Is(target error) bool { return target == ErrNoConnection }

func (t rejectedError) Error() string {
	return fmt.Sprintf("the remote sshd rejected the connection (%s); check its limit on concurrent logins (MaxStartups in sshd_config) and its bans (fail2ban, hosts.deny, PerSourcePenalties); add the nodes to PerSourcePenaltyExemptList", cmp.Or(t.text, "no reason given"))
}

// greeted is a connection that records the first bytes that the host sends.
type greeted struct {
	net.Conn
	begin []byte
}

func (g *greeted) Read(b []byte) (int, error) {
	n, err := g.Conn.Read(b)
	if space := 255 - len(g.begin); space > 0 {
		g.begin = append(g.begin, b[:min(n, space)]...)
	}
	return n, err
}

func (d *Dialer) login(ctx context.Context, s sshOptions) (*Conn, error) {
	// Connect before loading keys, so that an unreachable host is reported in preference to key errors.
	raw, s, err := d.reach(ctx, s)
	if err != nil {
		return nil, fmt.Errorf("cannot connect: %w", unreached{err})
	}
	keys, skipped, err := s.signers()
	if err != nil {
		raw.Close()
		return nil, err
	}
	algorithms, checkKey, err := d.hostKeyPolicy(ctx, s)
	if err != nil {
		raw.Close()
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { raw.Close() })
	transport := newBatchConn(raw)
	far := &greeted{Conn: transport}
	conn, channels, requests, err := ssh.NewClientConn(far, net.JoinHostPort(s.host, s.port), &ssh.ClientConfig{
		Config:            s.crypto,
		User:              s.user,
		Auth:              []ssh.AuthMethod{ssh.PublicKeys(keys...)},
		HostKeyCallback:   checkKey,
		HostKeyAlgorithms: algorithms,
		ClientVersion:     "SSH-2.0-Fangnetz",
	})
	if !stop() && err == nil {
		err = context.Cause(ctx)
	}
	if err != nil {
		raw.Close()
		if ctx.Err() != nil {
			return nil, fmt.Errorf("the login did not complete: %w", context.Cause(ctx))
		}
		if _, proxy := raw.(*proxyConn); !proxy && !bytes.Contains(far.begin, []byte("SSH-")) {
			return nil, rejectedError{strings.TrimSpace(string(far.begin))}
		}
		return nil, s.failure(raw, skipped, err)
	}
	c := &Conn{Client: ssh.NewClient(conn, channels, requests), transport: transport, detour: s.detour}
	c.shut = sync.OnceValue(c.forwardingProhibited)
	c.redial = func() (*Conn, error) { return d.dial(context.Background(), s) }
	go c.keepalive(keepaliveInterval, keepaliveTimeout)
	return c, nil
}

// failure returns a descriptive error for a login that failed on the connection raw.
func (s sshOptions) failure(raw net.Conn, skipped []string, err error) error {
	if p, ok := raw.(*proxyConn); ok && p.stderr.String() != "" {
		return fmt.Errorf("%w (%s: %s)", err, p.what, &p.stderr)
	}
	if r, ok := errors.AsType[refusal](err); ok {
		return r
	}
	if n, ok := errors.AsType[*ssh.AlgorithmNegotiationError](err); ok && n.What == "host key" {
		return fmt.Errorf("no matching host key type: the server offers %s, but this node accepts %s",
			strings.Join(n.RequestedAlgorithms, ", "), strings.Join(n.SupportedAlgorithms, ", "))
	}
	if strings.Contains(err.Error(), "unable to authenticate") {
		tried := slices.DeleteFunc(slices.Clone(s.identities), func(file string) bool { return !exists(file) })
		return keyless{fmt.Errorf("%w for %s with %s", ErrKeyRejected, s.user, strings.Join(append([]string{strings.Join(tried, ", ")}, skipped...), "; "))}
	}
	return err
}

// signers loads the private keys and their certificates. Keys that need a passphrase are skipped, because
// there is no user to prompt. `faults` describes the skipped files.
func (s sshOptions) signers() (keys []ssh.Signer, faults []string, err error) {
	var certified []ssh.Signer
	certificates := slices.Clone(s.certificates)
	for _, f := range s.identities {
		b, err := os.ReadFile(f)
		var key ssh.Signer
		if err == nil {
			key, err = ssh.ParsePrivateKey(b)
		}
		var locked *ssh.PassphraseMissingError
		switch {
		case err == nil:
			keys = append(keys, key)
			if own := f + "-cert.pub"; exists(own) { // Like ssh, load the certificate that is next to the key.
				certificates = append(certificates, own)
			}
		case errors.Is(err, os.ErrNotExist) && standardKey.MatchString(f):
		case errors.Is(err, os.ErrNotExist):
			faults = append(faults, f+": no such file")
		case errors.As(err, &locked):
			faults = append(faults, f+": protected by a passphrase")
		default:
			faults = append(faults, f+": cannot be read as a private key")
		}
	}
	if len(keys) == 0 {
		return nil, nil, keyless{fmt.Errorf("%w (%s)", ErrNoKey, cmp.Or(strings.Join(faults, "; "), "none exists"))}
	}
	for _, f := range certificates {
		signer, err := certify(f, keys)
		if err != nil {
			faults = append(faults, fmt.Sprintf("certificate %s: %v", f, err))
			continue
		}
		certified = append(certified, signer)
	}
	return append(certified, keys...), faults, nil
}

// certify returns a signer that combines the certificate in file with the matching key from keys.
func certify(file string, keys []ssh.Signer) (ssh.Signer, error) {
	b, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	public, _, _, _, err := ssh.ParseAuthorizedKey(b)
	if err != nil {
		return nil, err
	}
	cert, ok := public.(*ssh.Certificate)
	if !ok {
		return nil, errors.New("the file is a public key, not a certificate")
	}
	for _, key := range keys {
		if bytes.Equal(key.PublicKey().Marshal(), cert.Key.Marshal()) {
			return ssh.NewCertSigner(cert, key)
		}
	}
	return nil, errors.New("no IdentityFile has the matching private key")
}

func exists(file string) bool {
	_, err := os.Stat(file)
	return err == nil
}
