package ssh

import (
	"net"
	"strings"
	"testing"
)

// The server listens on 127.0.0.1, so the same port of 127.0.0.2 is a name whose link is out.
func TestDetours(t *testing.T) {
	key := edKey(t)
	s := newServer(t, key)
	_, port, _ := net.SplitHostPort(s.addr)
	s.configure(t, "StrictHostKeyChecking yes", "Port "+port)
	const up, out = "127.0.0.1", "127.0.0.2"
	for name, c := range map[string]struct {
		to            Destination
		names         []string
		known, key    string // the entry of known_hosts
		detour, fails string
	}{
		"the first link works":          {Destination{Host: up}, []string{up, out}, up, keyText(key), "", ""},
		"the first link is out":         {Destination{Host: out}, []string{out, up}, out, keyText(key), up, ""},
		"the second link is out":        {Destination{Host: out}, []string{up, out}, up, keyText(key), up, ""},
		"the mapped name is out":        {Destination{Host: "127.0.0.3", Node: out}, []string{out, up}, out, keyText(key), up, ""},
		"one link":                      {Destination{Host: out}, nil, out, keyText(key), "", "connection refused"},
		"both links are out":            {Destination{Host: out}, []string{out, "127.0.0.3"}, out, keyText(key), "", "dial tcp " + out},
		"another host has the address":  {Destination{Host: out}, []string{out, up}, out, keyText(edKey(t)), "", "host key"},
		"only that host's key is known": {Destination{Host: out}, []string{out, up}, up, keyText(key), "", "host key"},
	} {
		write(t, s.dir+"/known_hosts", "["+c.known+"]:"+port+" "+c.key+"\n")
		d := &Dialer{File: s.dir + "/config", Names: func(string) []string { return c.names }}
		conn, err := d.Dial(t.Context(), c.to)
		switch {
		case err == nil:
			conn.Close()
			if c.fails != "" || conn.Detour() != c.detour {
				t.Errorf("%s: connected with the detour %q; want %q and the error %q", name, conn.Detour(), c.detour, c.fails)
			}
		case c.fails == "" || !strings.Contains(err.Error(), c.fails):
			t.Errorf("%s: %v; want the error %q", name, err, c.fails)
		}
	}
}
