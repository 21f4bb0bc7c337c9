package hypervisor

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/proc"
)

// certificateNotice is how long before its expiry a certificate is reported.
const certificateNotice = 30 * 24 * time.Hour

// The roles of QEMU in a migration, as in the names of its files.
const (
	clientRole = "client"
	serverRole = "server"
)

// credentials are the public part of the files that QEMU loads for one role.
type credentials struct {
	File      string // of the certificate
	Authority []byte // the trusted certificates in DER
	Chain     []byte // the certificate and its issuers in DER; empty if a client has none
	Verify    bool   // a server demands the client's certificate
}

// CheckCertificates tests the files with which this node, named `node`, sends and receives a VM over TLS. `root`
// is the prefix of all paths.
func CheckCertificates(ctx context.Context, root string, vm *conf.VM, node string) error {
	to, err := target(vm, node)
	if err != nil {
		return nil // CheckPeer reports it
	}
	server, err1 := loadCredentials(ctx, root, serverRole)
	client, err2 := loadCredentials(ctx, root, clientRole)
	if err := cmp.Or(err1, err2, handshake(client, server, to.Host)); err != nil {
		return err
	}
	for _, c := range []credentials{server, client} {
		if chain, _ := x509.ParseCertificates(c.Chain); len(chain) > 0 && time.Until(chain[0].NotAfter) < certificateNotice {
			return fmt.Errorf("%s %w on %s", c.File, cluster.ErrExpires, chain[0].NotAfter.Format(time.DateOnly))
		}
	}
	return nil
}

// loadCredentials reads the files of a role with the rights of QEMU.
func loadCredentials(ctx context.Context, root, role string) (credentials, error) {
	text, _ := os.ReadFile(filepath.Join(root, qemuConf)) // without the file, the defaults apply
	settings, own := string(text), ""
	if _, err := os.Stat(filepath.Join(root, "/etc/pki/libvirt-migrate")); err == nil {
		own = "/etc/pki/libvirt-migrate"
	}
	dir := filepath.Join(root, cmp.Or(qemuSetting(settings, "migrate_tls_x509_cert_dir"), own, qemuSetting(settings, "default_tls_x509_cert_dir"), "/etc/pki/qemu"))
	c := credentials{File: filepath.Join(dir, role+"-cert.pem"),
		Verify: cmp.Or(qemuSetting(settings, "migrate_tls_x509_verify"), qemuSetting(settings, "default_tls_x509_verify")) != "0"}
	authority, err := readAsQEMU(ctx, root, filepath.Join(dir, "ca-cert.pem"))
	if err != nil {
		return c, err
	}
	chain, err1 := readAsQEMU(ctx, root, c.File)
	key, err2 := readAsQEMU(ctx, root, filepath.Join(dir, role+"-key.pem"))
	c.Authority, err = certificatesIn(authority), cmp.Or(err1, err2)
	if optional := role == clientRole && !c.Verify; optional && errors.Is(err, os.ErrNotExist) {
		return c, nil
	}
	if c.Chain = certificatesIn(chain); err != nil || bytes.Contains(key, []byte("ENCRYPTED")) { // only libvirt has the passphrase
		return c, err
	}
	if _, err := tls.X509KeyPair(chain, key); err != nil {
		return c, fmt.Errorf("%s: %w", c.File, err)
	}
	return c, nil
}

// certificatesIn returns the valid certificates of a PEM file, which may also hold a private key.
func certificatesIn(text []byte) (der []byte) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if _, err := x509.ParseCertificate(block.Bytes); err == nil {
			der = append(der, block.Bytes...)
		}
	}
	return der
}

// readAsQEMU reads a file, and fails unless a process with the user and groups of QEMU can open it too.
func readAsQEMU(ctx context.Context, root, file string) ([]byte, error) {
	text, err := os.ReadFile(file)
	var qemu syscall.Stat_t
	if err != nil || os.Geteuid() != 0 || syscall.Stat(filepath.Join(root, qemuDir), &qemu) != nil {
		return text, err
	}
	rights, name := &syscall.Credential{Uid: qemu.Uid, Gid: qemu.Gid}, fmt.Sprint(qemu.Uid)
	if u, err := user.LookupId(name); err == nil {
		groups, _ := u.GroupIds() // libvirt would find none either
		for _, group := range groups {
			if id, err := strconv.ParseUint(group, 10, 32); err == nil {
				rights.Groups = append(rights.Groups, uint32(id))
			}
		}
		name = u.Username
	}
	cmd := exec.Command("/bin/sh", "-c", `exec <"$0"`, file)
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: rights}
	if err = proc.Run(ctx, cmd); proc.ExitCode(err) > 0 {
		return nil, fmt.Errorf("QEMU's user %s cannot read %s; change the owner or mode of the file and its directory", name, file)
	}
	return text, err
}

// handshake returns an error unless the two sides accept each other's certificates.
func handshake(client, server credentials, host string) error {
	if err := server.verify(client.Authority, x509.ExtKeyUsageServerAuth, host); err != nil || !server.Verify {
		return err
	}
	return client.verify(server.Authority, x509.ExtKeyUsageClientAuth, "")
}

// verify tests a certificate as a peer with the given authority would. `host` may be empty.
func (c credentials) verify(authority []byte, usage x509.ExtKeyUsage, host string) error {
	chain, _ := x509.ParseCertificates(c.Chain)
	if len(chain) == 0 {
		return fmt.Errorf("%s is missing or holds no certificate", c.File)
	}
	leaf := chain[0]
	if len(leaf.DNSNames) == 0 && strings.EqualFold(leaf.Subject.CommonName, host) {
		host = "" // unlike Go, GnuTLS accepts the common name
	}
	if _, err := leaf.Verify(x509.VerifyOptions{Roots: poolOf(authority), Intermediates: poolOf(c.Chain), DNSName: host, KeyUsages: []x509.ExtKeyUsage{usage}}); err != nil {
		return fmt.Errorf("%s: %w", c.File, err)
	}
	return nil
}

func poolOf(der []byte) *x509.CertPool {
	pool := x509.NewCertPool()
	all, _ := x509.ParseCertificates(der) // an empty pool accepts nothing
	for _, c := range all {
		pool.AddCert(c)
	}
	return pool
}
