package ssh

import (
	"context"
	"crypto/sha1"
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"
)

// dialTime is the default of ConnectTimeout.
const dialTime = 10 * time.Second

// sshOptions holds the supported ssh_config(5) settings for one host.
type sshOptions struct {
	host         string // HostName: the host to connect to
	user         string
	port         string
	network      string   // AddressFamily, as tcp, tcp4 or tcp6
	bind         string   // BindAddress; empty means any
	device       string   // BindInterface; empty means any
	proxy        string   // ProxyCommand with its % tokens expanded; empty if none
	fdpass       bool     // ProxyUseFdpass
	jump         string   // ProxyJump; empty if none
	name         string   // name in known_hosts: host, [host]:port or HostKeyAlias
	alias        bool     // `name` comes from HostKeyAlias
	strict       string   // StrictHostKeyChecking: yes, ask, accept-new or no
	userHosts    []string // UserKnownHostsFile; new keys are added to the first file
	hosts        []string // GlobalKnownHostsFile
	hash         bool     // HashKnownHosts: hash the names of added hosts
	algorithms   []string // HostKeyAlgorithms that x/crypto/ssh supports, in order
	identities   []string
	certificates []string      // CertificateFile
	revoked      []string      // RevokedHostKeys
	timeout      time.Duration // ConnectTimeout

	crypto       ssh.Config // Ciphers, KexAlgorithms and MACs
	hostsCommand string     // KnownHostsCommand with its % tokens unexpanded, or "none"
	tokens       map[byte]string

	via     string                             // Destination.Via
	detours func(context.Context) []sshOptions // for the host's other names; may be nil
	detour  string                             // the other name for which these settings are
}

// resolve validates the options and converts them to the settings for a host.
func (o options) resolve(to Destination) (sshOptions, error) {
	me, err := user.Current()
	if err != nil {
		return sshOptions{}, err
	}
	s := sshOptions{
		host: strings.ToLower(o.get("hostname", to.Host)),
		user: o.get("user", me.Username),
		port: o.get("port", "22"),
		bind: strings.TrimPrefix(o.get("bindaddress", ""), "*"),
		hash: o.enabled("hashknownhosts"),

		device: o.get("bindinterface", ""),
	}
	if n, err := strconv.ParseUint(s.port, 10, 16); err != nil || n == 0 {
		return sshOptions{}, fmt.Errorf("port %q is not a port number", s.port)
	}
	s.name = knownName(s.host, s.port)
	if alias := o.get("hostkeyalias", ""); alias != "" {
		s.name, s.alias = strings.ToLower(alias), true
	}
	switch family := strings.ToLower(o.get("addressfamily", "any")); family {
	case "any":
		s.network = "tcp"
	case "inet":
		s.network = "tcp4"
	case "inet6":
		s.network = "tcp6"
	default:
		return sshOptions{}, fmt.Errorf("AddressFamily %q is not any, inet or inet6", family)
	}
	switch s.strict = strings.ToLower(o.get("stricthostkeychecking", "ask")); s.strict {
	case "yes", "ask", "accept-new", "no":
	case "true":
		s.strict = "yes"
	case "off", "false":
		s.strict = "no"
	default:
		return sshOptions{}, fmt.Errorf("StrictHostKeyChecking %q is not yes, no, ask or accept-new", s.strict)
	}
	s.timeout = dialTime
	if v := o.get("connecttimeout", "none"); v != "none" && v != "0" {
		n, err := strconv.Atoi(v)
		if err != nil || n <= 0 {
			return sshOptions{}, fmt.Errorf("ConnectTimeout %q is not a number of seconds", v)
		}
		s.timeout = time.Duration(n) * time.Second
	}
	all := ssh.SupportedAlgorithms().HostKeys
	s.algorithms = all
	if v := o.get("hostkeyalgorithms", ""); strings.ContainsAny(v, "+^*?") || strings.HasPrefix(v, "-") {
		s.algorithms = o.allowed("hostkeyalgorithms", all)
	} else if v != "" {
		s.algorithms = slices.DeleteFunc(strings.Split(v, ","), func(a string) bool { return !slices.Contains(all, a) })
		if len(s.algorithms) == 0 {
			return sshOptions{}, fmt.Errorf("HostKeyAlgorithms %q contains no supported algorithm", v)
		}
	}
	if s.crypto, err = o.crypto(); err != nil {
		return sshOptions{}, err
	}
	return s, s.expand(o, to, me)
}

// expand sets the fields whose options may contain tokens (ssh_config(5), "TOKENS").
func (s *sshOptions) expand(o options, to Destination, me *user.User) error {
	host, err := os.Hostname()
	if err != nil {
		return err
	}
	short, _, _ := strings.Cut(host, ".")
	alias := o.get("hostkeyalias", s.host)
	tokens := map[byte]string{'d': me.HomeDir, 'h': s.host, 'i': me.Uid, 'j': o.get("proxyjump", ""), 'k': alias,
		'L': short, 'l': host, 'n': to.Host, 'p': s.port, 'r': s.user, 'u': me.Username}
	tokens['C'] = fmt.Sprintf("%x", sha1.Sum([]byte(host+s.host+s.port+s.user+tokens['j'])))
	s.hostsCommand, s.tokens = o.get("knownhostscommand", "none"), tokens
	files := func(key string, names []string) (out []string, err error) {
		for _, name := range names {
			if name == "none" {
				continue
			}
			if name, err = expand(strings.Trim(name, `"`), tokens); err == nil {
				name, err = expandEnv(name)
			}
			if err != nil {
				return nil, fmt.Errorf("%s: %v", key, err)
			}
			out = append(out, expandHome(name, me))
		}
		return out, nil
	}
	identities := o["identityfile"]
	if len(identities) == 0 {
		identities = []string{"~/.ssh/id_rsa", "~/.ssh/id_ecdsa", "~/.ssh/id_ed25519"}
	}
	var errs [6]error
	s.userHosts, errs[0] = files("UserKnownHostsFile", paths(o.get("userknownhostsfile", "~/.ssh/known_hosts ~/.ssh/known_hosts2")))
	s.hosts, errs[1] = files("GlobalKnownHostsFile", paths(o.get("globalknownhostsfile", "/etc/ssh/ssh_known_hosts /etc/ssh/ssh_known_hosts2")))
	s.identities, errs[2] = files("IdentityFile", identities)
	s.certificates, errs[3] = files("CertificateFile", o["certificatefile"])
	s.revoked, errs[5] = files("RevokedHostKeys", o["revokedhostkeys"])
	if v := o.get("proxycommand", "none"); v != "none" {
		s.fdpass = o.enabled("proxyusefdpass")
		s.proxy, errs[4] = expand(v, tokens)
	} else if v := o.get("proxyjump", "none"); v != "none" {
		s.jump = v
	}
	return errors.Join(errs[:]...)
}

// expandHome replaces a leading ~ or ~USER with that home directory.
func expandHome(name string, me *user.User) string {
	first, rest, _ := strings.Cut(name, "/")
	if first == "~" {
		return filepath.Join(me.HomeDir, rest)
	}
	if login, found := strings.CutPrefix(first, "~"); found {
		if u, err := user.Lookup(login); err == nil {
			return filepath.Join(u.HomeDir, rest)
		}
	}
	return name
}

// paths splits a list of file names. ssh -G does not quote a name that contains spaces, so a word that
// does not look like the start of a path is joined to the previous name.
func paths(line string) []string {
	var names []string
	quoted := false
	for _, word := range strings.Fields(line) {
		begins := strings.ContainsRune(`/~%$"`, rune(word[0])) || word == "none"
		if n := len(names); n > 0 && (quoted || !begins) {
			names[n-1] += " " + word
		} else {
			names = append(names, word)
		}
		if strings.Count(word, `"`)%2 == 1 {
			quoted = !quoted
		}
	}
	return names
}

// expand replaces each %x token in text. As in ssh, an unknown token is an error.
func expand(text string, tokens map[byte]string) (string, error) {
	var out strings.Builder
	for {
		before, rest, found := strings.Cut(text, "%")
		out.WriteString(before)
		switch {
		case !found:
			return out.String(), nil
		case rest == "":
			return "", fmt.Errorf("incomplete %% token at the end of %q", text)
		case rest[0] == '%':
			out.WriteByte('%')
		default:
			v, known := tokens[rest[0]]
			if !known {
				return "", fmt.Errorf("%%%c is not supported", rest[0])
			}
			out.WriteString(v)
		}
		text = rest[1:]
	}
}

var variable = regexp.MustCompile(`\$\{\w+\}`)

// expandEnv replaces each ${NAME} in text with the environment variable. An unset variable is an error.
func expandEnv(text string) (string, error) {
	var err error
	out := variable.ReplaceAllStringFunc(text, func(v string) string {
		value, ok := os.LookupEnv(v[2 : len(v)-1])
		if !ok {
			err = fmt.Errorf("environment variable %s is not set", v)
		}
		return value
	})
	return out, err
}
