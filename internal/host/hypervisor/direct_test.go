package hypervisor

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"fangnetz/internal/model/conf"
)

// Only the new connection to the target gets the timeout.
func TestSilenceLimit(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	connect := func() (timeout func() int) {
		c, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		raw, _ := c.(*net.TCPConn).SyscallConn()
		return func() (ms int) {
			raw.Control(func(fd uintptr) { ms, _ = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT) })
			return ms
		}
	}
	storage := connect()
	older, _ := socketsOf(os.Getpid())
	memory, at := connect(), l.Addr().(*net.TCPAddr).AddrPort()
	err = awaitConnection(t.Context(), os.Getpid(), older, endpoint{at.Addr().Unmap(), at.Port(), at.Port()}, time.Millisecond)
	if errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EPERM) {
		t.Skip(err)
	}
	if err != nil || memory() != 25000 || storage() != 0 {
		t.Errorf("timeouts = %d and %d ms, %v; want 25000 for the migration and 0 for the storage", memory(), storage(), err)
	}
}

type printingRemote struct {
	remote
	text string
}

func (r printingRemote) Output(context.Context, string, string) (string, error) { return r.text, nil }

func TestDirectEndpoint(t *testing.T) {
	const address = "1: lo inet 127.0.0.1/8 scope host lo\n"
	for text, want := range map[string]string{
		address: "127.0.0.1 49152 49215 <nil>",
		address + "migration_port_min = 5000 # low\n migration_port_max=5100\n": "127.0.0.1 5000 5100 <nil>",
		"": "invalid IP 0 0 the target has no address in migration_network 127.0.0.0/8",
	} {
		e, err := directEndpoint(t.Context(), printingRemote{text: text}, netip.MustParsePrefix("127.0.0.0/8"))
		if got := fmt.Sprint(e.address, " ", e.first, " ", e.last, " ", err); got != want {
			t.Errorf("directEndpoint(%q) = %s; want %s", text, got, want)
		}
	}
}

func TestCheckCertificates(t *testing.T) {
	const day = 24 * time.Hour
	for _, c := range []struct {
		name    string
		left    time.Duration
		removed string
		want    string
	}{
		{"n1", 90 * day, "", "<nil>"},
		{"n2", 90 * day, "", "valid for n2, not n1"},
		{"n1", 9 * day, "", "server-cert.pem expires on"},
		{"n1", -day, "", "has expired"},
		{"n1", 90 * day, "client-key.pem", "client-key.pem: no such file"},
	} {
		public, private, _ := ed25519.GenerateKey(nil)
		template := &x509.Certificate{DNSNames: []string{c.name}, NotBefore: time.Now().Add(-9 * day), NotAfter: time.Now().Add(c.left)}
		der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
		secret, _ := x509.MarshalPKCS8PrivateKey(private)
		cert, key := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret})
		root := t.TempDir()
		dir := filepath.Join(root, "etc/pki/qemu")
		err = errors.Join(err, os.MkdirAll(dir, 0o700))
		for name, text := range map[string][]byte{"ca-cert.pem": cert, "server-cert.pem": cert, "client-cert.pem": cert, "server-key.pem": key, "client-key.pem": key} {
			if name != c.removed {
				err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), text, 0o600))
			}
		}
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(CheckCertificates(t.Context(), root, &conf.VM{}, "n1")); !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestListenerSharesASinglePort(t *testing.T) {
	other, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	at := netip.MustParseAddrPort(other.Addr().String())
	question, _ := json.Marshal(pathQuestion{Address: at.Addr(), First: at.Port(), Last: at.Port()})
	time.AfterFunc(50*time.Millisecond, func() { other.Close() })
	for busy, want := range map[bool]uint16{false: at.Port(), true: 0} {
		var out bytes.Buffer
		var a pathAnswer
		err := ServeDirectPath(t.Context(), bytes.NewReader(question), &out, func() bool { return busy })
		if err := errors.Join(err, json.Unmarshal(out.Bytes(), &a)); err != nil || a.Port != want || a.Problem != "" {
			t.Errorf("busy %v: %+v, %v; want port %d", busy, a, err, want)
		}
	}
}
