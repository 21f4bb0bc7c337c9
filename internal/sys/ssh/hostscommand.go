package ssh

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"maps"
	"net"
	"os/exec"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"

	"fangnetz/internal/sys/proc"
)

// hostKeyPolicy returns the host key algorithms to request and the callback that verifies the offered key.
// As in OpenSSH, KnownHostsCommand runs once to order the algorithms and once to verify the key. If the
// command fails, the connection is aborted.
func (d *Dialer) hostKeyPolicy(ctx context.Context, s sshOptions) ([]string, ssh.HostKeyCallback, error) {
	files, err := d.knownHost(s)
	if err != nil {
		return nil, nil, err
	}
	order, err := files.withCommand(ctx, nil)
	var accepted []byte
	return order.wanted(), func(host string, addr net.Addr, key ssh.PublicKey) error {
		if bytes.Equal(accepted, key.Marshal()) {
			// The host presents the accepted key again when a long transfer rekeys. Do not rerun the command,
			// because the login's ctx is already done.
			return nil
		}
		if err := s.checkRevoked(ctx, key); err != nil {
			return err
		}
		all, err := files.withCommand(ctx, key)
		if err == nil {
			err = all.check(host, addr, key)
		}
		if err == nil {
			accepted = key.Marshal()
		}
		return err
	}, err
}

// withCommand returns h with the keys from KnownHostsCommand added. `offered` is the host's key, or nil
// before the key exchange.
func (h knownHost) withCommand(ctx context.Context, offered ssh.PublicKey) (knownHost, error) {
	if h.hostsCommand == "none" {
		return h, nil
	}
	keys, err := h.commandKeys(ctx, offered)
	h.keys = slices.Concat(h.keys, keys)
	if err != nil {
		return h, refuse("KnownHostsCommand %q failed: %v", h.hostsCommand, err)
	}
	return h, nil
}

// commandKeys runs KnownHostsCommand without a shell, after expanding its tokens (ssh_config(5), "TOKENS").
// It returns the keys that the command prints for the host.
func (s sshOptions) commandKeys(ctx context.Context, offered ssh.PublicKey) ([]knownKey, error) {
	tokens := map[byte]string{'H': s.name, 'I': "ORDER", 'f': "NONE", 'K': "NONE", 't': "NONE"}
	if offered != nil {
		tokens = map[byte]string{'H': s.name, 'I': "HOSTNAME", 'f': ssh.FingerprintSHA256(offered),
			'K': base64.StdEncoding.EncodeToString(offered.Marshal()), 't': offered.Type()}
	}
	maps.Copy(tokens, s.tokens)
	argv, err := splitCommand(s.hostsCommand)
	for i := 1; i < len(argv) && err == nil; i++ {
		if argv[i], err = expand(argv[i], tokens); err == nil {
			argv[i], err = expandEnv(argv[i])
		}
	}
	if err != nil {
		return nil, err
	}
	cmd := exec.Command(argv[0], argv[1:]...)
	stdout, stderr := proc.Head(16<<20), oneLine{proc.Head(512)}
	cmd.Stdout, cmd.Stderr = stdout, stderr
	if err := proc.Run(ctx, cmd); err != nil {
		return nil, errors.New(strings.TrimSuffix(err.Error()+": "+stderr.String(), ": "))
	}
	if stdout.Truncated() {
		return nil, errors.New("its output exceeds 16 MiB")
	}
	keys, _ := parseKnown("KnownHostsCommand", []byte(stdout.Raw()), s.name)
	return keys, nil
}

// splitCommand splits a command line at spaces and tabs. Text in quotes stays in one word. A backslash
// escapes a quote, a backslash or an unquoted space.
func splitCommand(line string) ([]string, error) {
	var argv []string
	var quote byte
	inWord := false
	for i := 0; i < len(line); i++ {
		c := line[i]
		if quote == 0 && (c == ' ' || c == '\t') {
			inWord = false
			continue
		}
		if !inWord {
			argv, inWord = append(argv, ""), true
		}
		escapes := c == '\\' && i+1 < len(line) && (strings.IndexByte(`'"\`, line[i+1]) >= 0 || quote == 0 && line[i+1] == ' ')
		switch {
		case escapes:
			i++
			argv[len(argv)-1] += line[i : i+1]
		case quote == 0 && (c == '"' || c == '\''):
			quote = c
		case c == quote:
			quote = 0
		default:
			argv[len(argv)-1] += line[i : i+1]
		}
	}
	if quote != 0 || len(argv) == 0 {
		return nil, errors.New("the command is empty or has an unclosed quote")
	}
	return argv, nil
}
