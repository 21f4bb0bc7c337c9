package ssh

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/kevinburke/ssh_config"

	"fangnetz/internal/sys/proc"
)

// askTime is the timeout for one run of ssh -G, which may run Match exec commands and query a name server
// for a canonical name.
const askTime = 15 * time.Second

// options is the effective ssh_config(5) for one host. It maps each lower-case keyword to the arguments of
// its lines. For a single-valued keyword, the first value applies.
type options map[string][]string

// get returns the first value of key. If there is none, it returns the given default.
func (o options) get(key, otherwise string) string {
	if v := o[key]; len(v) > 0 && v[0] != "" {
		return v[0]
	}
	return otherwise
}

func (o options) enabled(key string) bool {
	value := strings.ToLower(o.get(key, "no"))
	return value == "yes" || value == "true"
}

// options runs ssh -G to get the configuration for a host. If OpenSSH is not installed, it falls back to
// Dialer.read, which supports only part of the syntax.
func (d *Dialer) options(ctx context.Context, to Destination) (options, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, askTime, fmt.Errorf("timed out after %v", askTime))
	defer cancel()
	args := []string{"-G", "-T"}
	if d.File != "" {
		args = append(args, "-F", d.File)
	}
	if to.User != "" {
		args = append(args, "-l", to.User)
	}
	if to.Port != "" {
		args = append(args, "-p", to.Port)
	}
	if to.Key != "" {
		args = append(args, "-i", to.Key)
	}
	if to.Any {
		args = append(args, "-o", "StrictHostKeyChecking=no")
	}
	cmd := exec.Command(d.program(), append(args, "--", to.Host)...)
	stdout, stderr := proc.Head(1<<20), proc.Head(4<<10)
	cmd.Stdout, cmd.Stderr = stdout, stderr
	err := proc.Run(ctx, cmd)
	output := strings.Join(strings.Split(strings.TrimSpace(stderr.String()), "\n"), "; ")
	switch {
	case errors.Is(err, exec.ErrNotFound), errors.Is(err, os.ErrNotExist),
		err != nil && ctx.Err() == nil && strings.Contains(output, "usage:"): // The installed ssh does not support -G.
		return d.read(to)
	case ctx.Err() != nil:
		return nil, fmt.Errorf("ssh -G %s: %w", to.Host, context.Cause(ctx))
	case err != nil && output != "":
		return nil, errors.New(output) // ssh's message names the file and line
	case err != nil:
		return nil, fmt.Errorf("ssh -G %s: %w", to.Host, err)
	case stdout.Truncated():
		return nil, fmt.Errorf("ssh -G %s: output exceeds 1 MiB", to.Host)
	}
	o := options{}
	for line := range strings.Lines(stdout.Raw()) {
		key, value, _ := strings.Cut(strings.TrimRight(line, "\n"), " ")
		o[strings.ToLower(key)] = append(o[strings.ToLower(key)], value)
	}
	if len(o["hostname"]) == 0 {
		return nil, fmt.Errorf("ssh -G %s: the output contains no host name", to.Host)
	}
	return o, nil
}

func (d *Dialer) program() string {
	return cmp.Or(d.ssh, "ssh")
}

// understood lists the keywords that options.resolve uses.
var understood = []string{"HostName", "User", "Port", "HostKeyAlias", "StrictHostKeyChecking", "UserKnownHostsFile",
	"GlobalKnownHostsFile", "HashKnownHosts", "HostKeyAlgorithms", "IdentityFile", "CertificateFile", "ConnectTimeout",
	"AddressFamily", "BindAddress", "ProxyCommand", "ProxyJump", "RevokedHostKeys", "KnownHostsCommand", "BindInterface",
	"Ciphers", "KexAlgorithms", "MACs", "ProxyUseFdpass"}

// read parses the configuration files with the ssh_config library instead of running ssh. A problem in the
// user's file is an error. A problem in the system file is only a warning, because some distributions put
// a Match block there that the library does not support.
func (d *Dialer) read(to Destination) (options, error) {
	home, err := homeDir()
	if err != nil {
		return nil, err
	}
	own, system := filepath.Join(home, ".ssh/config"), "/etc/ssh/ssh_config"
	if d.File != "" {
		own, system = d.File, ""
	}
	var files []*ssh_config.Config
	switch c, err := decode(own); {
	case err == nil:
		files = append(files, c)
	case d.File != "" || !errors.Is(err, os.ErrNotExist):
		return nil, fmt.Errorf("%s: %v; install the OpenSSH client for full ssh_config support", own, err)
	}
	switch c, err := decode(system); {
	case err == nil:
		files = append(files, c)
	case !errors.Is(err, os.ErrNotExist):
		d.warn(system, fmt.Sprintf("%s is ignored: %v; install the OpenSSH client for full ssh_config support", system, err))
	}
	o := options{}
	for _, key := range understood {
		for _, f := range files {
			v, err := f.GetAll(to.Host, key)
			if err == nil {
				o[strings.ToLower(key)] = append(o[strings.ToLower(key)], v...)
			}
		}
	}
	if to.User != "" {
		o["user"] = []string{to.User}
	}
	if to.Port != "" {
		o["port"] = []string{to.Port}
	}
	if to.Key != "" {
		o["identityfile"] = append([]string{to.Key}, o["identityfile"]...)
	}
	if to.Any {
		o["stricthostkeychecking"] = []string{"no"}
	}
	if name, err := expand(o.get("hostname", to.Host), map[byte]string{'h': to.Host, 'n': to.Host}); err != nil {
		return nil, fmt.Errorf("HostName: %v", err)
	} else {
		o["hostname"] = []string{name}
	}
	timeout, err := seconds(o.get("connecttimeout", "none"))
	if err != nil {
		return nil, fmt.Errorf("ConnectTimeout: %v", err)
	}
	o["connecttimeout"] = []string{timeout}
	return o, nil
}

func decode(name string) (*ssh_config.Config, error) {
	b, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	// The library mistakes quotes, and all Match criteria after the first, for host patterns. The block
	// would then silently apply to the wrong hosts, so such files are rejected.
	n := 0
	for line := range strings.Lines(string(b)) {
		n++
		line, _, _ = strings.Cut(line, "#")
		words := strings.FieldsFunc(line, func(r rune) bool { return strings.ContainsRune(" \t=\r\n", r) })
		if len(words) == 0 {
			continue
		}
		match := strings.EqualFold(words[0], "Match")
		switch {
		case (match || strings.EqualFold(words[0], "Host")) && strings.Contains(line, `"`):
			return nil, fmt.Errorf("line %d: quoted patterns are not supported", n)
		case match && len(words) > 3:
			return nil, fmt.Errorf("line %d: Match with several criteria is not supported", n)
		}
	}
	return ssh_config.DecodeBytes(b)
}

// seconds converts an ssh duration such as 90 or 1m30s (sshd_config(5), "TIME FORMATS") to a number of
// seconds. "none" is returned unchanged.
func seconds(text string) (string, error) {
	if text == "none" {
		return text, nil
	}
	units := map[byte]int{'s': 1, 'm': 60, 'h': 3600, 'd': 24 * 3600, 'w': 7 * 24 * 3600}
	sum, number, digits := 0, 0, false
	for i, c := range []byte(strings.ToLower(text) + "s") {
		unit := units[c]
		switch {
		case c >= '0' && c <= '9' && number < 1<<30:
			number, digits = number*10+int(c-'0'), true
		case unit > 0 && digits && number*unit < 1<<31:
			sum, number, digits = sum+number*unit, 0, false
		case i == len(text) && i > 0 && !digits: // Skip the "s" that was appended above if the text already ended in a unit.
		default:
			return "", fmt.Errorf("%q is not a valid duration", text)
		}
	}
	return strconv.Itoa(sum), nil
}

// homeDir returns the current user's home directory as ssh determines it: from the user database, not from
// HOME.
func homeDir() (string, error) {
	me, err := user.Current()
	if err != nil {
		return "", err
	}
	return me.HomeDir, nil
}
