package luci

import (
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"
)

func TestNetworkOf(t *testing.T) {
	for address, want := range map[string]string{
		"192.0.2.1": "192.0.2.1", "192.0.2.1:4711": "192.0.2.1", "[::ffff:192.0.2.1]:4711": "192.0.2.1",
		"2001:db8::1": "2001:db8::/64", "[2001:db8::ffff:0:0:1%eth0]:4711": "2001:db8::/64", "[2001:db8:0:1::1]:4711": "2001:db8:0:1::/64",
	} {
		if got := networkOf(address); got != want {
			t.Errorf("networkOf(%s) = %s; want %s", address, got, want)
		}
	}
}

// An attacker who has a network of IPv6 waits as one who has an address.
func TestManyAddresses(t *testing.T) {
	d := delays{failed: map[string]*failures{}, now: func() time.Time { return time.Unix(1262304000, 0) }}
	checked := 0
	for i := range 1000 {
		address := net.IP{0x20, 0x01, 0x0d, 0xb8, 8: byte(i >> 8), 15: byte(i)}
		if d.begin(address.String(), "root") == 0 {
			checked++
		}
	}
	if checked > 15 {
		t.Errorf("of 1000 passwords from one network %d are looked at", checked)
	}
}

// One network takes up a part of luci alone, and leaves it again.
func TestDoor(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	d := newDoor(l)
	d.each = 3
	defer d.Close()
	inside := make(chan net.Conn, 10)
	go func() {
		for c, err := d.Accept(); err == nil; c, err = d.Accept() {
			inside <- c
		}
	}()
	enter := func() (refused bool) {
		c, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		c.SetReadDeadline(time.Now().Add(100 * time.Millisecond))
		_, err = c.Read(make([]byte, 1))
		e, slow := err.(net.Error)
		return !slow || !e.Timeout()
	}
	for i := range 5 {
		if refused := enter(); refused != (i >= 3) {
			t.Errorf("connection %d: refused is %v", i+1, refused)
		}
	}
	first := <-inside
	first.Close()
	first.Close()
	if enter() || !enter() {
		t.Error("a connection that was closed twice makes not one place free")
	}
}

// Who sends half a form, or a name that nobody has, has nothing looked at.
func TestHalfALogin(t *testing.T) {
	l := start(t)
	l.bodyTime = 100 * time.Millisecond
	l.open = func(context.Context, string, string, string, string) (string, account, error) {
		t.Error("a password is looked at")
		return "", nil, context.Canceled
	}
	b := l.browser(t)
	if status, _ := b.post("/login", "user", strings.Repeat("x", maxName+1), "password", "x"); status != http.StatusBadRequest {
		t.Errorf("a name of %d bytes gets %d", maxName+1, status)
	}
	body, send := io.Pipe()
	defer send.Close()
	go io.WriteString(send, "user=look&password=secr")
	answer, err := b.Client.Post(l.url+"/login", "application/x-www-form-urlencoded", body)
	if err == nil {
		answer.Body.Close()
	}
}
