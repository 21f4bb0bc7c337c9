package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"

	"fangnetz/internal/testing/lab"
)

const (
	luciPort = 8084
	luciUser = "fangnetz-demo"
)

// startLuci does what the package and luci's units do, and reads the account's password from its input. The hosts see
// the test machine's accounts, so PAM admits only this one.
const startLuci = `set -e
read -r password
id luci >/dev/null 2>&1 || useradd --system luci
useradd --user-group --shell /usr/sbin/nologin ` + luciUser + `
echo "` + luciUser + `:$password" | chpasswd --crypt-method SHA512
cat >/etc/pam.d/luci <<END
auth    requisite pam_succeed_if.so quiet user = ` + luciUser + `
auth    required  pam_unix.so
account required  pam_unix.so
END
install -d -o luci /run/luci
setsid luci login </dev/null >>/var/log/luci.log 2>&1 &
setsid setpriv --reuid luci --regid luci --clear-groups luci --certificate /run/luci/host.pem </dev/null >>/var/log/luci.log 2>&1 &
`

// offerLuci starts luci on host1, and connects it to a listener outside the lab.
func (s *story) offerLuci(outside net.Listener) {
	if s.err != nil {
		return
	}
	s.narrate("Start luci on host1, with an administrator's account that exists only there")
	password, inside := strings.ToLower(rand.Text()), net.JoinHostPort(s.host1.Address(lab.Public), strconv.Itoa(luciPort))
	ctx, cancel := context.WithTimeout(s.ctx, time.Minute)
	defer cancel()
	out, err := s.host1.RunInput(ctx, password+"\n", "sh", "-c", startLuci)
	s.check(err)
	s.check(out.Err())
	s.do(s.host1, "ccs", "--setcman", "admin_group="+luciUser, "--activate")
	s.await("luci listens", 30*time.Second, func() bool {
		return s.prints(s.host1, []string{"sh", "-c", "test -S /run/luci/login && ss -Hltn"}, ":"+strconv.Itoa(luciPort))
	})
	if s.err == nil {
		go forward(outside, inside)
		fmt.Fprintf(s.out, "\nluci:      https://%s/ (the certificate is self-signed)\nUser name: %s\nPassword:  %s\n", outside.Addr(), luciUser, password)
	}
}

// forward connects each client to an address, until the listener is closed.
func forward(l net.Listener, address string) {
	for {
		client, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			defer client.Close()
			server, err := net.DialTimeout("tcp", address, 10*time.Second)
			if err != nil {
				return
			}
			go func() {
				io.Copy(server, client)
				server.Close()
			}()
			io.Copy(client, server)
		}()
	}
}
