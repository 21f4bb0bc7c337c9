package luci

import (
	"crypto/x509"
	"os"
	"path/filepath"
	"testing"
)

func TestCertificateIsMadeOnce(t *testing.T) {
	file := filepath.Join(t.TempDir(), "certs", "host.pem")
	first, made, err := certificate(file)
	if err != nil || !made {
		t.Fatalf("made %v, %v", made, err)
	}
	second, made, err := certificate(file)
	if err != nil || made || fingerprint(first) != fingerprint(second) || len(fingerprint(first)) != 32*3-1 {
		t.Errorf("then made %v, %v, %s", made, err, fingerprint(second))
	}
	info, err := os.Stat(file)
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the key has mode %v, %v", info.Mode(), err)
	}
	cert, err := x509.ParseCertificate(first.Certificate[0])
	if err != nil {
		t.Fatal(err)
	}
	host, _ := os.Hostname()
	for _, name := range []string{host, "localhost", "127.0.0.1"} {
		if err := cert.VerifyHostname(name); err != nil {
			t.Error(err)
		}
	}
}
