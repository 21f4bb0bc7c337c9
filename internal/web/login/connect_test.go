package login

import (
	"net"
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"fangnetz/internal/testing/prereq"
)

// Nobody but the web server gets as far as a password.
func TestOnlyTheWebServerMayAsk(t *testing.T) {
	prereq.System(t)
	dir, err := os.MkdirTemp("", "login")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: dir + "/s", Net: "unix"})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for _, path := range []string{dir, dir + "/s"} {
		if err := os.Chmod(path, 0o777); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		caller int
		client uint32
		want   bool
	}{{65534, 998, false}, {998, 998, true}, {0, 998, true}} {
		fd, err := (&identity{Name: "caller", UID: c.caller, GID: c.caller}).connect(dir + "/s")
		if err != nil {
			t.Fatal(err)
		}
		conn, err := l.AcceptUnix()
		if err != nil {
			t.Fatal(err)
		}
		if got := (&Server{Client: c.client}).mayAsk(conn); got != c.want {
			t.Errorf("user %d may ask: %v; the web server is user %d", c.caller, got, c.client)
		}
		conn.Close()
		unix.Close(fd)
	}
}
