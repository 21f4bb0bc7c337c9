package ssh

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/knownhosts"
)

// Markers of a known_hosts line (sshd(8), "SSH_KNOWN_HOSTS FILE FORMAT").
const (
	markAuthority = "cert-authority"
	markRevoked   = "revoked"
)

// knownKey is one entry of a known_hosts file.
type knownKey struct {
	marker string // empty for an ordinary host key
	key    ssh.PublicKey
	file   string
	line   int
}

func (k knownKey) where() string { return fmt.Sprintf("%s:%d", k.file, k.line) }

// knownName returns the name under which ssh stores a host in known_hosts.
func knownName(host, port string) string {
	return strings.ToLower(knownhosts.Normalize(net.JoinHostPort(host, port)))
}

// known returns the entries for the host name in the given files. Malformed lines are skipped, whichever
// host they concern, with one warning per file.
func (d *Dialer) known(files []string, name string) ([]knownKey, error) {
	var keys []knownKey
	for _, file := range files {
		if st, err := os.Stat(file); err != nil || !st.Mode().IsRegular() {
			continue // like ssh, skip files such as /dev/null
		}
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, fmt.Errorf("cannot read known hosts: %w", err)
		}
		found, faults := parseKnown(file, text, name)
		keys = append(keys, found...)
		warning := ""
		if len(faults) > 0 {
			warning = fmt.Sprintf("%s:%d is ignored: %s", file, faults[0].line, faults[0].why)
		}
		if n := len(faults) - 1; n > 0 {
			warning += fmt.Sprintf("; %d more lines are also ignored", n)
		}
		d.warn(file, warning)
	}
	return keys, nil
}

// fault is a malformed line.
type fault struct {
	line int
	why  string
}

// parseKnown returns the entries in text that match the host name, and all malformed lines.
func parseKnown(file string, text []byte, name string) (keys []knownKey, faults []fault) {
	n := 0
	for line := range bytes.Lines(text) {
		n++
		line = bytes.TrimSpace(line)
		if len(line) == 0 || line[0] == '#' {
			continue
		}
		marker, hosts, key, _, _, err := ssh.ParseKnownHosts(line)
		switch {
		case errors.Is(err, io.EOF):
			faults = append(faults, fault{n, "the line has only one field"})
		case err != nil:
			faults = append(faults, fault{n, strings.TrimPrefix(err.Error(), "ssh: ")})
		case marker != "" && marker != markAuthority && marker != markRevoked:
			faults = append(faults, fault{n, fmt.Sprintf("unknown marker @%s", marker)})
		case match(hosts, name):
			keys = append(keys, knownKey{marker, key, file, n})
		}
	}
	return keys, faults
}

// match reports whether the host patterns of a line match name.
func match(hosts []string, name string) bool {
	if salt, sum, hashed := hashedName(hosts); hashed {
		mac := hmac.New(sha1.New, salt)
		mac.Write([]byte(name))
		return hmac.Equal(mac.Sum(nil), sum)
	}
	matched := false
	for _, pattern := range hosts {
		pattern, negated := strings.CutPrefix(pattern, "!")
		if !wildcard(strings.ToLower(pattern), name) {
			continue
		}
		if negated {
			return false
		}
		matched = true
	}
	return matched
}

// hashedName parses a hashed host name of the form |1|salt|hash.
func hashedName(hosts []string) (salt, sum []byte, hashed bool) {
	parts := strings.Split(strings.Join(hosts, ","), "|")
	if len(parts) != 4 || parts[0] != "" || parts[1] != "1" {
		return nil, nil, false
	}
	salt, err := base64.StdEncoding.DecodeString(parts[2])
	if err != nil {
		return nil, nil, false
	}
	sum, err = base64.StdEncoding.DecodeString(parts[3])
	return salt, sum, err == nil
}

// wildcard reports whether name matches pattern, in which * matches any string and ? any character.
func wildcard(pattern, name string) bool {
	re := strings.NewReplacer(`\*`, ".*", `\?`, ".").Replace(regexp.QuoteMeta(pattern))
	ok, err := regexp.MatchString("(?s)^"+re+"$", name)
	return err == nil && ok
}

// knownHost holds the options and the known_hosts entries of one host.
type knownHost struct {
	sshOptions
	keys     []knownKey
	portless []knownKey // entries for the host name without its port; used if `keys` has no host key
}

func (d *Dialer) knownHost(s sshOptions) (knownHost, error) {
	h := knownHost{sshOptions: s}
	files := slices.Concat(s.userHosts, s.hosts)
	var err error
	if h.keys, err = d.known(files, s.name); err != nil {
		return h, err
	}
	if bare := knownName(s.host, "22"); !s.alias && bare != s.name {
		h.portless, err = d.known(files, bare)
	}
	return h, err
}

// verdict is the result of looking up a host key.
type verdict int

const (
	unknown verdict = iota
	trusted
	changed
	revoked
)

// judge looks up a host key among the known_hosts entries. It returns the verdict and the entry that decided
// it.
func judge(keys []knownKey, key ssh.PublicKey) (v verdict, by knownKey) {
	for _, k := range keys {
		switch same := bytes.Equal(k.key.Marshal(), key.Marshal()); {
		case k.marker == markRevoked && same:
			return revoked, k
		case k.marker != "" || v == trusted:
		case same:
			v, by = trusted, k
		case v == unknown:
			v, by = changed, k
		}
	}
	return v, by
}

// refusal is the error for a host that is not trusted.
type refusal struct{ error }

func (r refusal) Unwrap() error { return r.error }

func refuse(format string, args ...any) error { return refusal{fmt.Errorf(format, args...)} }

// check verifies the host's key according to StrictHostKeyChecking (ssh_config(5)):
//
//	            unknown key   changed key
//	yes, ask    refused       refused
//	accept-new  added         refused
//	no, off     added         accepted, not added
//
// "ask" refuses because there is no user to prompt. A revoked key is always refused, even with "no".
func (h knownHost) check(_ string, _ net.Addr, key ssh.PublicKey) error {
	if cert, ok := key.(*ssh.Certificate); ok {
		lines := slices.Concat(h.keys, h.portless)
		authority := slices.IndexFunc(lines, func(k knownKey) bool {
			return k.marker == markAuthority && bytes.Equal(k.key.Marshal(), cert.SignatureKey.Marshal())
		})
		if authority >= 0 && cert.CertType == ssh.HostCert {
			return h.certified(cert, lines[authority])
		}
		key = cert.Key // No trusted authority signed the certificate. Like ssh, check the plain key.
	}
	v, by := judge(h.keys, key)
	if v == unknown {
		if pv, pby := judge(h.portless, key); pv == trusted || pv == revoked {
			v, by = pv, pby
		}
	}
	print := key.Type() + " " + ssh.FingerprintSHA256(key)
	strict := h.strict == "yes" || h.strict == "ask"
	switch {
	case v == revoked:
		return refuse("host key of %s is revoked: %s is listed in %s", h.name, print, by.where())
	case v == changed && (strict || h.strict == "accept-new"):
		return refuse("host key of %s has changed: %s does not match %s; verify the new key, then remove the old one with ssh-keygen -R", h.name, print, by.where())
	case v == unknown && strict:
		return refusal{keyless{fmt.Errorf("host key of %s is not known: %s; log in once with ssh to verify and add it", h.name, print)}}
	case v == unknown:
		h.remember(key)
	}
	return nil
}

// certified verifies a host certificate that was signed by a trusted authority.
func (h knownHost) certified(cert *ssh.Certificate, authority knownKey) error {
	for _, key := range []ssh.PublicKey{cert.Key, cert.SignatureKey} {
		if v, by := judge(h.keys, key); v == revoked {
			return refuse("host key of %s is revoked: %s %s is listed in %s", h.name, key.Type(), ssh.FingerprintSHA256(key), by.where())
		}
	}
	principal := h.host
	if h.alias {
		principal = h.name
	}
	if err := new(ssh.CertChecker).CheckCert(principal, cert); err != nil {
		return refuse("host certificate of %s (CA in %s) is invalid: %s", h.name, authority.where(), strings.TrimPrefix(err.Error(), "ssh: "))
	}
	return nil
}

// remember adds a key to the user's known hosts. Like ssh, it ignores write errors.
func (h knownHost) remember(key ssh.PublicKey) {
	if len(h.userHosts) == 0 {
		return
	}
	file := h.userHosts[0]
	if os.MkdirAll(filepath.Dir(file), 0o700) != nil {
		return
	}
	f, err := os.OpenFile(file, os.O_APPEND|os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return
	}
	defer f.Close()
	name := h.name
	if h.hash {
		name = knownhosts.HashHostname(name)
	}
	line := name + " " + strings.TrimSpace(string(ssh.MarshalAuthorizedKey(key))) + "\n"
	if last := make([]byte, 1); lastByte(f, last) && last[0] != '\n' {
		line = "\n" + line // do not append to an unterminated last line
	}
	io.WriteString(f, line)
	f.Sync()
}

// lastByte reads the last byte of f into b and reports whether it succeeded.
func lastByte(f *os.File, b []byte) bool {
	st, err := f.Stat()
	if err != nil || st.Size() == 0 {
		return false
	}
	_, err = f.ReadAt(b, st.Size()-1)
	return err == nil
}

// wanted returns the host key algorithms to request, with those of the host's known keys first. A server
// has keys of several types and offers the first requested type that it has.
func (h knownHost) wanted() []string {
	var first, rest []string
	lines := slices.Concat(h.keys, h.portless)
	for _, a := range h.algorithms {
		if slices.ContainsFunc(lines, func(k knownKey) bool { return k.proves(a) }) {
			first = append(first, a)
		} else {
			rest = append(rest, a)
		}
	}
	return append(first, rest...)
}

// proves reports whether the entry can verify a host key that is negotiated with the given algorithm.
func (k knownKey) proves(algorithm string) bool {
	switch {
	case k.marker == markRevoked:
		return false
	case k.marker == markAuthority:
		return strings.Contains(algorithm, "-cert-v01@")
	case k.key.Type() == ssh.KeyAlgoRSA:
		return algorithm == ssh.KeyAlgoRSASHA512 || algorithm == ssh.KeyAlgoRSASHA256
	}
	return algorithm == k.key.Type()
}
