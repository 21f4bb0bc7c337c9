package ssh

import (
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"

	"golang.org/x/crypto/ssh"

	"fangnetz/internal/sys/proc"
)

// checkRevoked refuses a host key that RevokedHostKeys lists. As in ssh, an unreadable list refuses every key.
func (s sshOptions) checkRevoked(ctx context.Context, key ssh.PublicKey) error {
	for _, file := range s.revoked {
		list, err := os.ReadFile(file)
		switch {
		case err != nil:
		case bytes.HasPrefix(list, []byte("SSHKRL\n")):
			cmd := exec.Command("ssh-keygen", "-Q", "-f", file, "/dev/stdin")
			cmd.Stdin = bytes.NewReader(ssh.MarshalAuthorizedKey(key))
			err = proc.Run(ctx, cmd)
		case lists(list, key):
			err = errors.New("the key is revoked")
		}
		if err != nil {
			return refuse("host key of %s does not pass RevokedHostKeys %s: %v", s.name, file, err)
		}
	}
	return nil
}

// lists reports whether a file of public keys has a key. For a certificate, its own key and its authority count.
func lists(list []byte, key ssh.PublicKey) bool {
	if cert, ok := key.(*ssh.Certificate); ok && (lists(list, cert.Key) || lists(list, cert.SignatureKey)) {
		return true
	}
	for line := range bytes.Lines(list) {
		if listed, _, _, _, err := ssh.ParseAuthorizedKey(line); err == nil && bytes.Equal(listed.Marshal(), key.Marshal()) {
			return true
		}
	}
	return false
}
