package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	gossh "golang.org/x/crypto/ssh"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/atomicfile"
	"fangnetz/internal/sys/proc"
	"fangnetz/internal/sys/ssh"
	"fangnetz/internal/sys/wait"
)

// here returns the local host.
func here(conf string) *shellHost {
	return &shellHost{
		name:     "this node",
		conf:     conf,
		stateDir: cluster.StateDir,
		lastRead: new(string),
		hold:     atomicfile.Lock,
		client:   wire.New(""),
		down:     wire.Absent,
		shell: func(ctx context.Context, script, stdin string) (string, error) {
			if err := renewLocks(); err != nil {
				return "", err
			}
			cmd, out, stderr := exec.Command("sh", "-c", script), proc.Head(math.MaxInt), proc.Head(64<<10)
			cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(stdin), out, stderr
			err := proc.Run(ctx, cmd)
			if err != nil && stderr.String() != "" {
				err = fmt.Errorf("%w: %s", err, strings.TrimSpace(stderr.String()))
			}
			return out.Raw(), err
		},
	}
}

// there returns a remote host. Shell scripts and requests to its cmand socket go through conn.
func there(conn *ssh.Conn, conf, socket string) *shellHost {
	return &shellHost{
		conf:     conf,
		stateDir: cluster.StateDir,
		lastRead: new(string),
		hold:     func(ctx context.Context, file string) (func(), error) { return hold(ctx, conn, file) },
		client:   wire.Over(func(context.Context) (net.Conn, error) { return conn.Dial("unix", socket) }),
		down: func(err error) bool {
			refusal, ok := errors.AsType[*gossh.OpenChannelError](err)
			return ok && refusal.Reason == gossh.ConnectionFailed
		},
		shell: func(ctx context.Context, script, stdin string) (string, error) {
			if err := renewLocks(); err != nil {
				return "", err
			}
			output, err := conn.Output(ctx, ssh.Script("echo "+begin+"; "+script), stdin)
			_, output, _ = strings.Cut(output, begin+"\n")
			return output, err
		},
	}
}

// begin is the marker line that precedes a remote script's output. The marker is needed because the .bashrc
// of some accounts prints a greeting.
const begin = "ccs-begins-here"

// lockScript is the shell equivalent of atomicfile.Lock. It waits up to $s seconds to lock $f, prints
// the begin marker, and holds the lock until its stdin is closed or has no line for $t seconds. It answers each line.
const lockScript = `f=$(readlink -f "$f"); d=$(dirname "$f")
while :; do
	if [ -f "$f" ]; then exec 9<"$f"; elif [ -d "$d" ] && [ ! -e "$f" ]; then exec 9<"$d"; else break; fi
	flock -w "$s" 9 || exit 1
	if [ ! -e "$f" ] || [ "$f" -ef /dev/fd/9 ]; then break; fi
done
echo ` + begin + `; while timeout "$t" sh -c 'read line'; do echo; done`

// A remote lock ends after leaseTime without a renewal. Tests change both.
var leaseTime, renewInterval = 30 * time.Second, 5 * time.Second

// remoteLocks maps the session of each remote lock that this process holds to the func() error that renews it.
var remoteLocks sync.Map

// renewLocks precedes each script and update, so that a ccs that was suspended or cut off does not continue.
func renewLocks() error {
	for _, renew := range remoteLocks.Range {
		if err := renew.(func() error)(); err != nil {
			return err
		}
	}
	return nil
}

// hold is atomicfile.Lock for a remote host. A remote shell holds the lock while this process renews it.
func hold(ctx context.Context, conn *ssh.Conn, file string) (unlock func(), err error) {
	s, err := conn.NewSession()
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { s.Close() })
	defer stop()
	stdin, err := s.StdinPipe()
	if err != nil {
		s.Close()
		return nil, err
	}
	stdout, err := s.StdoutPipe()
	lines := bufio.NewScanner(stdout)
	if err == nil {
		err = s.Start(ssh.Script(fmt.Sprintf("f=%s; s=%g; t=%g; ", ssh.Quote(file), atomicfile.LockTime.Seconds(), leaseTime.Seconds()) + lockScript))
	}
	if err == nil {
		late := time.AfterFunc(atomicfile.LockTime+fileTime, func() { s.Close() })
		defer late.Stop()
		for err = io.ErrUnexpectedEOF; err != nil && lines.Scan(); {
			if lines.Text() == begin {
				err = nil
			}
		}
	}
	if err != nil {
		s.Close()
		return nil, fmt.Errorf("cannot lock %s on that node; another program may be editing it: %w", file, err)
	}
	var mu sync.Mutex
	renew := func() error {
		mu.Lock()
		defer mu.Unlock()
		if _, err := io.WriteString(stdin, "\n"); err != nil || !lines.Scan() { // the connection's keepalive ends a wait
			return fmt.Errorf("the lock on %s has ended, because this command or its connection was interrupted; run it again", file)
		}
		return nil
	}
	remoteLocks.Store(s, renew)
	go func(interval time.Duration) {
		for renew() == nil {
			time.Sleep(interval)
		}
	}(renewInterval)
	return func() { remoteLocks.Delete(s); s.Close() }, nil
}

// defaultFile is the path of cluster.conf on every host.
const defaultFile = "/etc/cluster/cluster.conf"

// connect returns the named host: the local one, or a remote one over SSH.
func (c *command) connect(ctx context.Context, name string) (host, error) {
	otherIsHere := func(other string) bool { return other != name && isHere(ctx, other) }
	if isHere(ctx, name) || slices.ContainsFunc(c.linkNames(name), otherIsHere) {
		h := here(defaultFile)
		h.lastRead, h.seen = &c.lastRead, &c.seen
		return h, nil
	}
	conn, err := (&ssh.Dialer{Names: c.linkNames}).Dial(ctx, ssh.Destination{Host: name})
	if dns, ok := errors.AsType[*net.DNSError](err); ok && dns.IsNotFound {
		return nil, refuse("Unable to resolve %s, does that host exist?", name)
	}
	if err != nil {
		return nil, &unreachable{err}
	}
	h := there(conn, defaultFile, wire.Socket)
	h.name, h.lastRead, h.seen = name, &c.lastRead, &c.seen
	return h, nil
}

// linkNames returns both names of a node, if the cluster has a second link. The file that was last read from a host
// takes precedence over this host's own.
func (c *command) linkNames(name string) []string {
	if text := c.seen.Load(); text != nil {
		return conf.LinkNamesIn(*text, name)
	}
	text := c.was // -f may be a pipe, which cannot be read again
	if text == nil {
		text, _ = conf.ReadFile(defaultFile) // without a file, a node has one name
	}
	return conf.LinkNamesIn(text, name)
}

// unreachable is the error for a failed SSH connection.
type unreachable struct{ error }

func (u *unreachable) Unwrap() error { return u.error }

// isHere reports whether name refers to the local host. It accepts localhost, the host name, a local
// address, and any name that resolves to a local address, such as the clusternode name.
func isHere(ctx context.Context, name string) bool {
	own, _ := os.Hostname() // an empty result after an error is harmless
	short, _, _ := strings.Cut(own, ".")
	if name == "localhost" || strings.EqualFold(name, own) || strings.EqualFold(name, short) {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, fileTime)
	defer cancel()
	found, err := net.DefaultResolver.LookupHost(ctx, name)
	addresses, aerr := net.InterfaceAddrs()
	if err != nil || aerr != nil {
		return false
	}
	return slices.ContainsFunc(found, func(f string) bool {
		ip := net.ParseIP(f)
		return ip.IsLoopback() || slices.ContainsFunc(addresses, func(a net.Addr) bool {
			own, ok := a.(*net.IPNet)
			return ok && own.IP.Equal(ip)
		})
	})
}

// hostName returns the host given with -h, or localhost.
func (c *command) hostName() string { return cmp.Or(c.q.asked["host"], "localhost") }

// reached is the result of connecting to a host.
type reached struct {
	host host
	err  error
}

// dial connects concurrently to the hosts that have not been tried yet, and stores the results in
// c.hosts.
func (c *command) dial(ctx context.Context, names ...string) {
	if c.hosts == nil {
		c.hosts = map[string]reached{}
	}
	names = slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(names))), func(name string) bool {
		_, known := c.hosts[name]
		return known
	})
	found := wait.Map(names, len(names), func(name string) reached {
		h, err := c.host(ctx, name)
		return reached{h, err}
	})
	for i, name := range names {
		if u, ok := errors.AsType[*unreachable](found[i].err); ok {
			fmt.Fprintf(c.stderr, "ccs: %v\n", u)
			found[i].err = refuse("Unable to connect to %s, make sure the ricci server is started.", name)
			if c.terminal && !c.scripted {
				found[i].err = refuse("Unable to connect to %s; check that it is up and that root can log in over SSH.", name)
			}
		}
		c.hosts[name] = found[i]
	}
}

// reach connects to one host, or returns the result of an earlier attempt.
func (c *command) reach(ctx context.Context, name string) (host, error) {
	c.dial(ctx, name)
	return c.hosts[name].host, c.hosts[name].err
}
