package ssh

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"

	"fangnetz/internal/sys/proc"
)

// keyless is a cause of a failed login that an exchange of keys removes.
type keyless struct{ error }

func (k keyless) Unwrap() error { return k.error }

// Causes of a failed login.
var (
	ErrNoKey       = errors.New("no usable private key")
	ErrKeyRejected = errors.New("authentication failed")
)

// LacksKeys reports whether a login has failed only because the two hosts have not exchanged keys. It is false for
// a host key that has changed.
func LacksKeys(err error) bool {
	_, is := errors.AsType[keyless](err)
	return is
}

// PublicKey returns the authorized_keys line of a key with which Dial logs in to a host. If there is no such key, it
// creates one without a passphrase. It replaces no file.
func (d *Dialer) PublicKey(ctx context.Context, to Destination) (string, error) {
	s, err := d.settings(ctx, to)
	if err != nil {
		return "", err
	}
	keys, _, err := s.signers()
	for _, kind := range []string{"ed25519", "ecdsa", "rsa"} { // FIPS mode forbids the first
		i := slices.IndexFunc(s.identities, func(file string) bool { return suitsKind(file, kind) && !exists(file) })
		var failed error
		if err != nil && i >= 0 {
			failed = generate(ctx, s.identities[i], kind)
		}
		if keys, _, err = s.signers(); err != nil {
			err = cmp.Or(failed, err)
		}
	}
	if err != nil {
		return "", err
	}
	host, _ := os.Hostname() // a comment, by which RevokeScript finds the key
	// Certificates come first, so the last key is a plain one.
	return fmt.Sprintf("%s fangnetz@%s", bytes.TrimSpace(ssh.MarshalAuthorizedKey(keys[len(keys)-1].PublicKey())), host), nil
}

var standardKey = regexp.MustCompile(`/id_((?:rsa|dsa|xmss|ecdsa|ed25519)(?:_sk)?)$`)

// suitsKind reports whether a file's name allows for a type of key.
func suitsKind(file, kind string) bool {
	m := standardKey.FindStringSubmatch(file)
	return m == nil || m[1] == kind
}

func generate(ctx context.Context, file, kind string) error {
	const script = `umask 077; d=$(dirname "$0"); mkdir -p "$d" && exec 9<"$d" && flock -w 30 9 &&
{ [ -e "$0" ] || ssh-keygen -q -t "$1" -N '' -f "$0"; } && sync -d "$0" "$0.pub" "$d"`
	cmd, output := exec.Command("sh", "-c", script, file, kind), oneLine{proc.Head(512)}
	cmd.Stderr = output
	if err := proc.Run(ctx, cmd); err != nil {
		return fmt.Errorf("cannot create the key %s: %v: %s", file, err, output)
	}
	return nil
}

// Trust adds the public keys of a host to known_hosts, unless that host already has an entry.
func (d *Dialer) Trust(ctx context.Context, to Destination, keys string) error {
	s, err := d.settings(ctx, to)
	if err != nil {
		return err
	}
	h, err := d.knownHost(s)
	if err != nil || slices.ContainsFunc(h.keys, func(k knownKey) bool { return k.marker == "" }) {
		return err
	}
	for line := range strings.Lines(keys) {
		if key, _, _, _, err := ssh.ParseAuthorizedKey([]byte(line)); err == nil {
			h.remember(key)
		}
	}
	return nil
}

// AuthorizeScript adds the results of PublicKey on its standard input to the user's authorized_keys. A key that is
// already listed keeps its restrictions. The script is one line, for any login shell. It reads its input first,
// so that a lost connection leaves no lock.
const AuthorizeScript = `set -e; keys=$(cat); cd; umask 077; mkdir -p .ssh; f=.ssh/authorized_keys; exec 9>>$f; flock -w 30 9; ` +
	`printf "%s\n" "$keys" | while read -r kind key comment; do grep -v "^[[:space:]]*#" $f | grep -qF -e "$key" || ` +
	`{ [ -z "$(tail -c1 $f)" ] || echo; echo "$kind $key $comment"; } >&9; done; ` +
	`PATH=$PATH:/usr/sbin; restorecon .ssh $f 2>/dev/null || true; sync -d $f .ssh`

// commentOf returns a pattern for the comment that PublicKey gives the keys of a host, in any domain.
func commentOf(names []string) string {
	var short []string
	for _, name := range names {
		if _, err := netip.ParseAddr(name); err != nil {
			name, _, _ = strings.Cut(name, ".")
		}
		short = append(short, regexp.QuoteMeta(name))
	}
	return " fangnetz@(" + strings.Join(short, "|") + `)(\.[^ ]*)?$`
}

// KeysOf returns the keys of a host in the text of authorized_keys.
func KeysOf(names []string, authorized string) (keys []string) {
	for _, m := range regexp.MustCompile(`(?im)(\S+)`+commentOf(names)).FindAllStringSubmatch(authorized, -1) {
		keys = append(keys, m[1])
	}
	return keys
}

// RevokeScript returns a script that removes the keys of a host from the user's authorized_keys, and prints them. It
// keeps those on its standard input.
func RevokeScript(names []string) string {
	return "comment=" + Quote(commentOf(names)) + `
set -e; kept=$(cat); cd; f=.ssh/authorized_keys; [ -e $f ] || exit 0; exec 9<$f; flock -w 30 9
for key in $(grep -iE "$comment" $f | awk '{ print $(NF - 1) }'); do
	case $kept in *"$key"*) ;; *) sed -i --follow-symlinks "\\,$key fangnetz@,d" $f; echo "$key" ;; esac
done; sync -d $f .ssh`
}
