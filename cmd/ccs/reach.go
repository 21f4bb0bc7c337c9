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
	"time"

	gossh "golang.org/x/crypto/ssh"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/sys/atomicfile"
	"fangnetz/internal/sys/proc"
	"fangnetz/internal/sys/ssh"
	"fangnetz/internal/sys/wait"
)

// here is this host.
func here(conf string) *shellHost {
	return &shellHost{
		name:     "this node",
		conf:     conf,
		stateDir: defaultStateDir,
		lastRead: new(string),
		hold:     atomicfile.Lock,
		client:   wire.New(""),
		down:     wire.Absent,
		shell: func(ctx context.Context, script, stdin string) (string, error) {
			cmd, out, stderr := exec.Command("sh", "-c", script), proc.Head(math.MaxInt), proc.Head(64<<10)
			cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(stdin), out, stderr
			err := proc.Run(ctx, cmd)
			if err != nil && stderr.String() != "" {
				err = fmt.Errorf("%w: %s", err, strings.TrimSpace(stderr.String()))
			}
			return out.String(), err
		},
	}
}

// there is another host, by its sshd and the socket of its cmand.
func there(conn *ssh.Conn, conf, socket string) *shellHost {
	return &shellHost{
		conf:     conf,
		stateDir: defaultStateDir,
		lastRead: new(string),
		hold:     func(ctx context.Context, file string) (func(), error) { return hold(ctx, conn, file) },
		client:   wire.Over(func(context.Context) (net.Conn, error) { return conn.Dial("unix", socket) }),
		down: func(err error) bool {
			refusal, ok := errors.AsType[*gossh.OpenChannelError](err)
			return ok && refusal.Reason == gossh.ConnectionFailed
		},
		shell: func(ctx context.Context, script, stdin string) (string, error) {
			said, err := conn.Output(ctx, "sh -c "+ssh.Quote("echo "+begin+"; "+script), stdin)
			_, said, _ = strings.Cut(said, begin+"\n")
			return said, err
		},
	}
}

// begin is the line before what a script says on another host: some accounts'
// .bashrc greets whoever logs in.
const begin = "ccs-begins-here"

// lockScript is atomicfile.Lock of $f for $s seconds: the line begin when it has the lock, which
// ends with its stdin.
const lockScript = `f=$(readlink -f "$f"); d=$(dirname "$f")
while :; do
	if [ -f "$f" ]; then exec 9<"$f"; elif [ -d "$d" ] && [ ! -e "$f" ]; then exec 9<"$d"; else break; fi
	flock -w "$s" 9 || exit 1
	if [ ! -e "$f" ] || [ "$f" -ef /dev/fd/9 ]; then break; fi
done
echo ` + begin + `; exec cat`

// hold is atomicfile.Lock on another host: a shell there has the lock until its stdin ends, as it
// does with the connection.
func hold(ctx context.Context, conn *ssh.Conn, file string) (unlock func(), err error) {
	s, err := conn.NewSession()
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { s.Close() })
	end := func() { stop(); s.Close() }
	stdin, err := s.StdinPipe()
	if err != nil {
		end()
		return nil, err
	}
	stdout, err := s.StdoutPipe()
	if err == nil {
		err = s.Start("sh -c " + ssh.Quote(fmt.Sprintf("f=%s; s=%d; ", ssh.Quote(file), int(atomicfile.LockTime.Seconds()))+lockScript))
	}
	if err == nil {
		late := time.AfterFunc(atomicfile.LockTime+fileTime, func() { s.Close() })
		defer late.Stop()
		lines := bufio.NewScanner(stdout)
		for err = io.ErrUnexpectedEOF; err != nil && lines.Scan(); {
			if lines.Text() == begin {
				err = nil
			}
		}
	}
	if err != nil {
		end()
		return nil, fmt.Errorf("cannot lock %s on that node; another program may be editing it: %w", file, err)
	}
	return func() { stdin.Close(); end() }, nil
}

// defaultFile is cluster.conf on every host.
const defaultFile = "/etc/cluster/cluster.conf"

// connect finds the host of that name: this one, or another by ssh.
func (c *command) connect(ctx context.Context, name string) (host, error) {
	if isHere(ctx, name) {
		h := here(defaultFile)
		h.lastRead = &c.lastRead
		return h, nil
	}
	conn, err := (&ssh.Dialer{}).Dial(ctx, ssh.Destination{Host: name})
	if dns, ok := errors.AsType[*net.DNSError](err); ok && dns.IsNotFound {
		return nil, refuse("Unable to resolve %s, does that host exist?", name)
	}
	if err != nil {
		return nil, &unreachable{err}
	}
	h := there(conn, defaultFile, wire.Socket)
	h.name, h.lastRead = name, &c.lastRead
	return h, nil
}

// unreachable is a host that ssh does not reach.
type unreachable struct{ error }

// isHere reports whether a name is this host's: localhost, its own name, one of its
// addresses or a name of them, as a clusternode's is.
func isHere(ctx context.Context, name string) bool {
	own, _ := os.Hostname() // else there is none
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

// hostName is the host that the options name.
func (c *command) hostName() string { return cmp.Or(c.q.asked["host"], "localhost") }

// reached is a host, or why there is none.
type reached struct {
	host host
	err  error
}

// dial finds hosts that were not looked for before, all at once.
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
		}
		c.hosts[name] = found[i]
	}
}

// reach finds one host. That it cannot be reached ends the command.
func (c *command) reach(ctx context.Context, name string) (host, error) {
	c.dial(ctx, name)
	return c.hosts[name].host, c.hosts[name].err
}
