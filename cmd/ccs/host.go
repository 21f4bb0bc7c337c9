package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"fangnetz/internal/admin/confcheck"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/ssh"
)

// host gives access to a node's cluster.conf and its cmand (docs/dev/rhcs/ccs.md, "Over the network").
type host interface {
	// lock blocks other editors of the host's cluster.conf until unlock is called.
	lock(ctx context.Context) (unlock func(), err error)
	// read returns the host's cluster.conf, or fs.ErrNotExist if there is none.
	read(ctx context.Context) (string, error)
	// stage writes the host's cluster.conf and marks it as a pending edit, one that has not been activated;
	// see conf.Marker. If `everywhere` is true, stage records that all other nodes receive the same edit.
	stage(ctx context.Context, text, base string, everywhere bool) error
	// install writes the host's cluster.conf as the configuration for the next start of the cluster.
	install(ctx context.Context, text string) error
	// validate asks the host's cmand to check the configuration text, and returns the problems found. If
	// cmand is not running, validate runs only the checks that need nothing but the text.
	validate(ctx context.Context, text string) conf.Faults
	// push asks the host's cmand to activate the configuration text on all members or none, and returns the
	// members that accepted it. It returns errDown if cmand is not running, and a *refused if cmand refuses.
	push(ctx context.Context, text, base string) (members []string, err error)
	status(ctx context.Context) (cluster.Status, cluster.VoteTable, error)
	// readKeys reads the host's corosync key from file. An empty name means the default file.
	readKeys(ctx context.Context, file string) (keyState, error)
	// writeKeys creates the host's corosync key files. It fails if they exist.
	writeKeys(ctx context.Context, file string, keys keyPair) error
	// start starts cmand and, if enable is set, enables it at boot. stop does the reverse.
	start(ctx context.Context, enable bool) error
	stop(ctx context.Context, disable bool) error
	// leaveAll tells all members to leave at once, and does not wait for them.
	leaveAll(ctx context.Context) error
}

// errDown means that cmand is not running on a host.
var errDown = errors.New("cmand is not running on that node")

// shellHost implements host with shell scripts that run locally or over SSH.
type shellHost struct {
	name   string
	conf   string // path of cluster.conf
	hold   func(ctx context.Context, file string) (unlock func(), err error)
	shell  func(ctx context.Context, script, stdin string) (string, error)
	was    string // SHA-256 of the file as last read or written; empty if it was not read or does not exist
	client *wire.Client
	down   func(err error) bool // reports whether an error from client means that cmand is not running

	stateDir string
	// lastRead is the SHA-256 of the cluster.conf that ccs read last, from any host. All shellHosts share it,
	// because ccs may read a node's file under one host name and write it under another.
	lastRead *string
	seen     *atomic.Pointer[[]byte] // receives each file that is read; may be nil
}

// Timeouts for operations on a host.
const (
	fileTime = 30 * time.Second
	// powerTime limits starting and stopping cmand. It is long because services stop one at a time, and cmand
	// enforces its own deadlines.
	powerTime = time.Hour
)

func (m *shellHost) lock(ctx context.Context) (func(), error) { return m.hold(ctx, m.conf) }

func sum(text string) string { return conf.Sum([]byte(text)) }

// readScript prints "there" and the file $f, or "none". test(1) cannot tell a missing file from one in a closed directory.
const readScript = `if [ -e "$f" ] && [ ! -f "$f" ]; then echo "not a regular file" >&2; exit 1; fi
case $(LC_ALL=C stat -L "$f" 2>&1) in *"No such file or directory"*) echo none ;; *) echo there; cat "$f" ;; esac`

func (m *shellHost) read(ctx context.Context) (string, error) {
	text, err := m.script(ctx, "f="+ssh.Quote(m.conf)+"; "+readScript, "")
	if err != nil {
		return "", fmt.Errorf("cannot read %s: %w", m.conf, err)
	}
	first, text, _ := strings.Cut(text, "\n")
	if first == "none" {
		m.was = ""
		return "", fs.ErrNotExist
	}
	m.was = sum(text)
	*m.lastRead = m.was
	if m.seen != nil {
		m.seen.Store(new([]byte(text)))
	}
	return text, nil
}

// written is the first part of a script that replaces the file $f atomically with $n bytes of standard input.
// The script checks the length, because a broken connection truncates the input. An existing file keeps its
// owner and mode, and a new one gets mode 0640. Other users lose access, because cluster.conf holds passwords.
//
// $w is the SHA-256 that the file had when ccs read it from this host. The script fails if the file has
// changed since then, because cmand and some editors take no lock.
//
// $w is empty if ccs did not read the file from this host. The file may then hold a pending edit that exists
// only on this node, as recorded in the marker file $e. The script saves such an edit as $r and notes that in $o, unless the edit
// matches $l, the SHA-256 of the configuration that ccs read last.
//
// Without -d, the sync of Rust coreutils flushes all file systems, and so waits for a hung share.
const written = `set -e; umask 027; f=$(readlink -f "$f"); t=$(mktemp "$f.XXXXXX"); trap 'rm -f "$t"' EXIT
if [ -e "$f" ]; then chmod o= "$f" 2>/dev/null || true; cp -p "$f" "$t"; chmod o= "$t"; else chmod 640 "$t"; fi
cat >"$t"; [ "$(wc -c <"$t")" -eq "$n" ]; sync -d "$t"; sum=$(sha256sum <"$t")
if [ "$w" ] && [ -e "$f" ] && now=$(sha256sum <"$f") && [ "${now%% *}" != "$w" ]; then echo "another program changed the file; try again" >&2; exit 1; fi
if [ -z "$w" ] && [ -e "$f" ] && now=$(sha256sum <"$f" | cut -d" " -f1) && [ "$now" != "$l" ] && grep -Eqs "^$now( base=|\$)" "$e"; then
	cp -p "$f" "$r"; echo "  an edit that ccs has overwritten from another node" >"$o"; echo replaced
fi
`

func (m *shellHost) write(ctx context.Context, text, mark string) error {
	names := fmt.Sprintf("n=%d; w=%s; l=%s; f=%s; e=%s; r=%s; o=%s; ", len(text), m.was, *m.lastRead, ssh.Quote(m.conf),
		ssh.Quote(conf.PendingEditFile(m.conf)), ssh.Quote(conf.ReplacedEditFile(m.conf)), ssh.Quote(conf.LostEditFile(m.conf)))
	output, err := m.script(ctx, names+written+mark+`; mv -f "$t" "$f"; sync -d "$(dirname "$f")"`, text)
	if err != nil {
		return fmt.Errorf("cannot write %s: %w", m.conf, err)
	}
	if output != "" {
		fmt.Fprintf(os.Stderr, "warning: %s had an edit that was never activated; it is saved there as %s\n", m.name, conf.ReplacedEditFile(m.conf))
	}
	if m.was != "" {
		m.was = sum(text)
	}
	return nil
}

func (m *shellHost) stage(ctx context.Context, text, base string, everywhere bool) error {
	word := ""
	if everywhere {
		word = " everywhere"
	}
	base = cmp.Or(base, conf.Sum(conf.Portable([]byte(text))))
	return m.write(ctx, text, `echo "${sum%% *}`+word+` base=`+base+`" >"$e"`)
}

func (m *shellHost) install(ctx context.Context, text string) error {
	return m.write(ctx, text, `rm -f "$e"; [ ! -d `+ssh.Quote(m.stateDir+"/config")+` ] || echo "installed=${sum%% *}" >"$e"`)
}

// refused is the error for an update that cmand did not activate.
type refused struct{ text string }

func (r *refused) Error() string { return r.text }

func (m *shellHost) push(ctx context.Context, text, base string) ([]string, error) {
	st, err := m.client.Status(ctx)
	if err != nil {
		return nil, m.unanswered(err)
	}
	if err := renewLocks(); err != nil {
		return nil, &refused{err.Error()}
	}
	answer, err := m.client.UpdateFrom(ctx, base, m.conf, []byte(text))
	if err != nil {
		return nil, fmt.Errorf("cmand did not answer, so the update may or may not have been made: %s", wire.SystemError(err))
	}
	var words []string
	for _, n := range answer.Nodes {
		words = append(words, n.Node+": "+n.Problem)
	}
	words = append(words, answer.Faults...)
	if answer.Problem != "" {
		words = append(words, strings.TrimSpace(answer.Problem))
	}
	if len(answer.Faults) > 0 || answer.Problem != "" {
		return nil, &refused{strings.Join(words, "\n")}
	}
	for _, line := range answer.UndoWarnings() {
		fmt.Fprintln(os.Stderr, line)
	}
	var members []string
	for _, n := range st.Members {
		if n.Online && !slices.ContainsFunc(answer.Nodes, func(p wire.NodeProblem) bool { return p.Node == n.Name }) {
			members = append(members, n.Name)
		}
	}
	return members, nil
}

func (m *shellHost) validate(ctx context.Context, text string) conf.Faults {
	return confcheck.Remote.Ask(ctx, m.client, m.conf, []byte(text), false)
}

func (m *shellHost) unanswered(err error) error {
	if m.down(err) {
		return errDown
	}
	return fmt.Errorf("cannot contact cmand: %s", wire.SystemError(err))
}

func (m *shellHost) status(ctx context.Context) (cluster.Status, cluster.VoteTable, error) {
	st, err := m.client.Status(ctx)
	if err != nil {
		return st, cluster.VoteTable{}, m.unanswered(err)
	}
	ring, err := m.client.Membership(ctx)
	return st, ring, err
}

func (m *shellHost) start(ctx context.Context, enable bool) error {
	script := "systemctl start cmand.service rgmanager.service"
	if enable {
		script += " && systemctl --quiet enable cmand.service"
	}
	return m.power(ctx, script)
}

func (m *shellHost) stop(ctx context.Context, disable bool) error {
	script := "systemctl stop cmand.service"
	if disable {
		script += " && systemctl --quiet disable cmand.service"
	}
	return m.power(ctx, script)
}

func (m *shellHost) leaveAll(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, fileTime)
	defer cancel()
	return m.client.LeaveCluster(ctx, wire.Leaving{Force: true, All: true})
}

func (m *shellHost) power(ctx context.Context, script string) error {
	ctx, cancel := context.WithTimeout(ctx, powerTime)
	defer cancel()
	_, err := m.shell(ctx, script, "")
	return err
}
