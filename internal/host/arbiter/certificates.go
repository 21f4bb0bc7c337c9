package arbiter

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"fangnetz/internal/sys/proc"
)

// These paths are hard-coded in the certificate tools of corosync-qdevice and corosync-qnetd.
const (
	certutil       = "corosync-qdevice-net-certutil"
	database       = "/etc/corosync/qdevice/net/nssdb"
	serverDatabase = "/etc/corosync/qnetd/nssdb"
	serverCA       = serverDatabase + "/qnetd-cacert.crt"
)

// issuedFile marks the certificate database as complete. It holds the cluster name and the certificate of the
// CA.
const issuedFile = database + "/issued-for"

// stepTimeout is the timeout for each command of SetUp. It leaves time to type an SSH password.
const stepTimeout = 5 * time.Minute

// SetUp obtains a certificate for the cluster from the arbiter on host, and installs it on this node and on
// the other nodes given. It logs in as root over SSH. An existing certificate from the same arbiter is kept.
func SetUp(ctx context.Context, out io.Writer, clusterName, host string, others []string) error {
	if _, err := exec.LookPath(certutil); err != nil {
		return fmt.Errorf("%s not found: install the corosync-qdevice package on every node", certutil)
	}
	ca, err := remote(ctx, host, nil, "test -e "+serverCA+" || corosync-qnetd-certutil -i >&2; cat "+serverCA)
	if err != nil {
		return fmt.Errorf("cannot read the CA certificate on %s, which needs the corosync-qnetd package and root login over SSH: %w", host, err)
	}
	mark := append([]byte(clusterName+"\n"), ca...)
	if issued, _ := os.ReadFile(issuedFile); !bytes.Equal(issued, mark) {
		err := replaceDatabase(func() error {
			if err := issue(ctx, clusterName, host, ca); err != nil {
				return err
			}
			return os.WriteFile(issuedFile, mark, 0o600)
		})
		if err != nil {
			return fmt.Errorf("cannot obtain a certificate from %s: %w", host, err)
		}
	}
	fmt.Fprintf(out, "This node has a certificate for cluster %s from %s.\n", clusterName, host)

	archive, err := run(ctx, nil, "tar", "-C", database, "-cf", "-", ".")
	if err != nil {
		return err
	}
	var failures []error
	for _, node := range others {
		if _, err := remote(ctx, node, archive, "mkdir -p -m 700 "+database+"; tar -C "+database+" -xf -"); err != nil {
			failures = append(failures, fmt.Errorf("cannot copy the certificate to %s; repeat the command when it is reachable: %w", node, err))
			continue
		}
		fmt.Fprintf(out, "Copied the certificate to %s.\n", node)
	}
	return errors.Join(failures...)
}

// replaceDatabase keeps an existing database as a backup, and restores it if create fails.
func replaceDatabase(create func() error) error {
	backup := database + time.Now().Format(".20060102-150405")
	moved := os.Rename(database, backup)
	if moved != nil && !errors.Is(moved, fs.ErrNotExist) {
		return moved
	}
	err := create()
	if err == nil {
		return nil
	}
	if err = errors.Join(err, os.RemoveAll(database)); moved == nil {
		err = errors.Join(err, os.Rename(backup, database))
	}
	return err
}

func issue(ctx context.Context, clusterName, host string, ca []byte) error {
	if err := os.MkdirAll(database, 0o700); err != nil {
		return err
	}
	if err := importCertificate(ctx, "-i", "qnetd-cacert.crt", ca); err != nil {
		return err
	}
	if _, err := run(ctx, nil, certutil, "-r", "-n", clusterName); err != nil {
		return err
	}
	request, err := os.ReadFile(database + "/qdevice-net-node.crq")
	if err != nil {
		return err
	}
	// The option -n only names the output file; the certificate request holds the cluster name.
	signed, err := remote(ctx, host, request, `request=$(mktemp); name=${request##*/}; signed=`+serverDatabase+`/cluster-$name.crt
		trap 'rm -f "$request" "$signed"' EXIT
		cat >"$request"; corosync-qnetd-certutil -s -c "$request" -n "$name" >&2; cat "$signed"`)
	if err != nil {
		return err
	}
	if err := importCertificate(ctx, "-M", "cluster.crt", signed); err != nil {
		return err
	}
	// Verify that the certificate was installed, because corosync's certificate scripts exit with status 0
	// after most failures.
	_, err = run(ctx, nil, "certutil", "-L", "-d", database, "-n", "Cluster Cert")
	return err
}

func importCertificate(ctx context.Context, option, name string, certificate []byte) error {
	file := filepath.Join(database, name)
	if err := os.WriteFile(file, certificate, 0o600); err != nil {
		return err
	}
	_, err := run(ctx, nil, certutil, option, "-c", file)
	return err
}

func remote(ctx context.Context, host string, input []byte, script string) ([]byte, error) {
	return run(ctx, input, "ssh", "-l", "root", "-o", "ConnectTimeout=20", "--", host, "set -e; "+script)
}

// run runs a command and returns its output. The command stays in the foreground process group, so that
// ssh can ask for a password.
func run(ctx context.Context, input []byte, argv ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	stderr := proc.Tail(4 << 10)
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Stdin, cmd.Stderr = bytes.NewReader(input), stderr
	output, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %v: %s", argv[0], err, strings.TrimSpace(stderr.String()))
	}
	return output, nil
}
