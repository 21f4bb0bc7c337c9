package conf

import "testing"

func TestShown(t *testing.T) {
	for _, c := range []struct{ key, value, want string }{
		{"ipaddr", "192.0.2.1", "ipaddr=192.0.2.1"},
		{"nodename", "n1", "nodename=n1"},
		{"Agent", "fence_x", "Agent=fence_x"},
		{"passwd", "hush", "passwd=***"},
		{"key", "", "key=***"},
		{"identity_file", "/k", "identity_file=***"},
		{"passwd_script", "echo hush", "passwd_script=***"},
		{"unheard_of", "hush", "unheard_of=***"},
	} {
		if got := (Attr{c.key, c.value}).Redacted(); got != c.want {
			t.Errorf("%s: %s; want %s", c.key, got, c.want)
		}
	}
}
