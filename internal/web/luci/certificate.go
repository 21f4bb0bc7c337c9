package luci

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"fangnetz/internal/sys/atomicfile"
)

// certificate reads the TLS key and certificate from file. If the file does not exist, it creates a
// self-signed certificate for this host's names and addresses.
func certificate(file string) (cert tls.Certificate, made bool, err error) {
	cert, err = tls.LoadX509KeyPair(file, file)
	if !errors.Is(err, fs.ErrNotExist) {
		return cert, false, err
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return cert, false, err
	}
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127))
	if err != nil {
		return cert, false, err
	}
	names, addresses := identities()
	now := time.Now()
	template := &x509.Certificate{
		SerialNumber: serial, Subject: pkix.Name{CommonName: names[0]}, DNSNames: names, IPAddresses: addresses,
		NotBefore: now.Add(-24 * time.Hour), NotAfter: now.AddDate(10, 0, 0),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}, BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return cert, false, err
	}
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return cert, false, err
	}
	text := append(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return cert, false, err
	}
	if err := atomicfile.Replace(file, text, 0o600); err != nil {
		return cert, false, err
	}
	cert, err = tls.LoadX509KeyPair(file, file)
	return cert, true, err
}

// identities returns the names and addresses of this host.
func identities() (names []string, addresses []net.IP) {
	if name, err := os.Hostname(); err == nil {
		names = append(names, name)
		if short, _, dotted := strings.Cut(name, "."); dotted {
			names = append(names, short)
		}
	}
	names = append(names, "localhost")
	all, _ := net.InterfaceAddrs() // after an error, only the names are used
	for _, a := range all {
		if n, ok := a.(*net.IPNet); ok && !n.IP.IsLinkLocalUnicast() {
			addresses = append(addresses, n.IP)
		}
	}
	return names, addresses
}

// fingerprint returns a certificate's SHA-256 hash, formatted as browsers show it.
func fingerprint(cert tls.Certificate) string {
	sum := sha256.Sum256(cert.Certificate[0])
	return strings.ReplaceAll(fmt.Sprintf("% X", sum[:]), " ", ":")
}
