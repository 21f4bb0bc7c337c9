package hypervisor

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/ssh"
)

// certificateNotice is how long before its expiry a certificate is reported.
const certificateNotice = 30 * 24 * time.Hour

// CheckDirectPath tests the direct path that a VM's memory would take to a node. It returns nil if the SSH login
// fails, which CheckPeer reports.
func CheckDirectPath(ctx context.Context, dialer *ssh.Dialer, vm *conf.VM, node string) error {
	to, err := target(vm, node)
	if err != nil {
		return nil
	}
	login, err := dialer.Dial(ctx, to)
	if err != nil {
		return nil
	}
	defer login.Close()
	e, err := directEndpoint(ctx, login, vm.Memory.Network)
	if err != nil {
		return err
	}
	return e.knock(ctx)
}

// CheckCertificates tests the files with which this node, named `node`, sends and receives a VM over TLS. `root`
// is the prefix of all paths.
func CheckCertificates(root string, vm *conf.VM, node string) error {
	to, err := target(vm, node)
	if err != nil {
		return nil // CheckPeer reports it
	}
	text, _ := os.ReadFile(filepath.Join(root, qemuConf)) // without the file, the defaults apply
	settings, own := string(text), ""
	if _, err := os.Stat(filepath.Join(root, "/etc/pki/libvirt-migrate")); err == nil {
		own = "/etc/pki/libvirt-migrate"
	}
	dir := filepath.Join(root, cmp.Or(qemuSetting(settings, "migrate_tls_x509_cert_dir"), own, qemuSetting(settings, "default_tls_x509_cert_dir"), "/etc/pki/qemu"))
	authority, err := os.ReadFile(filepath.Join(dir, "ca-cert.pem"))
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority)
	if err := checkCertificate(filepath.Join(dir, "server"), roots, x509.ExtKeyUsageServerAuth, to.Host); err != nil {
		return err
	}
	if cmp.Or(qemuSetting(settings, "migrate_tls_x509_verify"), qemuSetting(settings, "default_tls_x509_verify")) == "0" {
		return nil
	}
	return checkCertificate(filepath.Join(dir, "client"), roots, x509.ExtKeyUsageClientAuth, "")
}

// checkCertificate tests the files PREFIX-cert.pem and PREFIX-key.pem. `host` may be empty.
func checkCertificate(prefix string, roots *x509.CertPool, usage x509.ExtKeyUsage, host string) error {
	file := prefix + "-cert.pem"
	chain, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	key, err := os.ReadFile(prefix + "-key.pem")
	if err != nil || strings.Contains(string(key), "ENCRYPTED") { // only libvirt has the passphrase
		return err
	}
	pair, err := tls.X509KeyPair(chain, key)
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	leaf, others := pair.Leaf, x509.NewCertPool()
	others.AppendCertsFromPEM(chain)
	if len(leaf.DNSNames) == 0 && strings.EqualFold(leaf.Subject.CommonName, host) {
		host = "" // unlike Go, GnuTLS accepts the common name
	}
	if _, err := leaf.Verify(x509.VerifyOptions{Roots: roots, Intermediates: others, DNSName: host, KeyUsages: []x509.ExtKeyUsage{usage}}); err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	if time.Until(leaf.NotAfter) < certificateNotice {
		return fmt.Errorf("%s %w on %s", file, cluster.ErrExpires, leaf.NotAfter.Format(time.DateOnly))
	}
	return nil
}
