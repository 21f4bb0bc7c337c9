package ssh

import (
	"fmt"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"
)

// The ciphers, in the order in which they are offered. AES-GCM comes first, because it is two to three times
// as fast as ChaCha20.
var (
	aeadCiphers = []string{ssh.CipherAES128GCM, ssh.CipherAES256GCM, ssh.CipherChaCha20Poly1305}
	macCiphers  = []string{ssh.CipherAES128CTR, ssh.CipherAES192CTR, ssh.CipherAES256CTR}
)

// crypto returns the supported algorithms that Ciphers, KexAlgorithms and MACs allow.
// The configured order is ignored, because OpenSSH's default puts ChaCha20 first.
func (o options) crypto() (ssh.Config, error) {
	supported := ssh.SupportedAlgorithms()
	c := ssh.Config{KeyExchanges: o.allowed("kexalgorithms", supported.KeyExchanges), MACs: o.allowed("macs", supported.MACs)}
	ciphers := aeadCiphers
	if len(c.MACs) > 0 {
		ciphers = slices.Concat(aeadCiphers, macCiphers)
	}
	unsupported := func(key string, choices []string) error {
		return fmt.Errorf("%s %q contains no supported algorithm; add one of %s", key, o.get(strings.ToLower(key), ""), strings.Join(choices, ", "))
	}
	if c.Ciphers = o.allowed("ciphers", ciphers); len(c.Ciphers) == 0 {
		return c, unsupported("Ciphers", ciphers)
	}
	if len(c.KeyExchanges) == 0 {
		return c, unsupported("KexAlgorithms", supported.KeyExchanges)
	}
	return c, nil
}

// allowed returns the supported algorithms that the ssh option named `key` permits. The option's value starts
// with +, ^ or - only if ssh is not installed, because ssh -G resolves these prefixes.
func (o options) allowed(key string, supported []string) []string {
	list := o.get(key, "+")
	if list[0] == '+' || list[0] == '^' {
		return supported
	}
	list, excluded := strings.CutPrefix(list, "-")
	patterns := strings.Split(strings.ReplaceAll(list, "curve25519-sha256@libssh.org", ssh.KeyExchangeCurve25519), ",")
	return slices.DeleteFunc(slices.Clone(supported), func(name string) bool {
		listed := slices.ContainsFunc(patterns, func(p string) bool { return p == name || strings.ContainsAny(p, "*?") && wildcard(p, name) })
		return listed == excluded
	})
}
