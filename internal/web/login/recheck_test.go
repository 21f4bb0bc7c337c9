package login_test

import (
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/api/server"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/testing/prereq"
	"fangnetz/internal/web/login"
)

// accounts is a login server whose checker sees its own passwd, shadow and group files. ada is a local account. dora has
// no shadow entry, like an account of a directory. So has finn, whose primary group comes from another source of NSS.
type accounts struct {
	t      *testing.T
	dir    string
	groups chan []uint32 // of each request to cmand
}

const operators = 4300

func serveAccounts(t *testing.T, interval time.Duration) *accounts {
	prereq.System(t)
	a := &accounts{t, openDir(t), make(chan []uint32, 100)}
	for name, text := range map[string]string{
		"passwd": "root:x:0:0::/:/bin/sh\nada:x:4201:4200::/:/bin/sh\ndora:*:4202:4200::/:/bin/sh\nfinn:*:4204:65534::/:/bin/sh\n",
		"shadow": "ada:$6$salt$hash:20000:0:99999:7:::\n",
		"group":  "staff:x:4200:\ncluster:x:4300:finn,ada,dora\n",
		// nss-systemd knows the group 65534.
		"nsswitch.conf": "passwd: files\nshadow: files\ngroup: files systemd\n",
		"luci": "auth required pam_permit.so\naccount [success=1 new_authtok_reqd=done default=ignore] pam_unix.so\n" +
			"account requisite pam_deny.so\naccount required pam_permit.so\n",
	} {
		if err := os.WriteFile(filepath.Join(a.dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	self, err := os.Executable()
	api, apiErr := server.Listen(a.dir + "/cmand")
	l, listenErr := net.ListenUnix("unixpacket", &net.UnixAddr{Name: a.dir + "/s", Net: "unixpacket"})
	if err := errors.Join(err, apiErr, listenErr); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go (&server.Server{Backend: cmand{}, Permissions: func(_ uint32, groups []uint32) wire.Permission {
		a.groups <- groups
		return wire.Operate
	}}).Serve(t.Context(), api)
	const private = `for f in passwd shadow group nsswitch.conf; do mount --bind "$0/$f" /etc/$f || exit; done
		mount --bind "$0" /etc/pam.d && exec "$1" check-login`
	go (&login.Server{Service: "luci", ConfDir: a.dir, Cmand: a.dir + "/cmand", Log: slog.New(slog.DiscardHandler), Interval: interval,
		Checker: []string{"unshare", "--mount", "sh", "-c", private, a.dir, self}}).Serve(l)
	return a
}

func (a *accounts) open(name string) *login.Session {
	s, err := login.Open(a.t.Context(), a.dir+"/s", name, "secret", "", "192.0.2.1")
	if err != nil {
		a.t.Fatal(err)
	}
	a.t.Cleanup(func() { s.Close() })
	return s
}

// edit takes triples of a file, a text in it, and its replacement.
func (a *accounts) edit(edits ...string) {
	for e := range slices.Chunk(edits, 3) {
		file := filepath.Join(a.dir, e[0])
		text, err := os.ReadFile(file)
		if err != nil || !strings.Contains(string(text), e[1]) {
			a.t.Fatalf("%s lacks %q: %v", e[0], e[1], err)
		}
		if err := errors.Join(os.WriteFile(file+"+", []byte(strings.Replace(string(text), e[1], e[2], 1)), 0o644), os.Rename(file+"+", file)); err != nil {
			a.t.Fatal(err)
		}
	}
}

// standing returns "ended", "operator" or "reader", according to a request to cmand.
func (a *accounts) standing(s *login.Session) string {
	for len(a.groups) > 0 {
		<-a.groups
	}
	switch _, err := wire.Over(s.Dial).Act(a.t.Context(), wire.Action{Verb: "stop"}); {
	case errors.Is(err, login.ErrRevoked):
		return "ended"
	case err != nil:
		return err.Error()
	case slices.Contains(<-a.groups, operators):
		return "operator"
	}
	return "reader"
}

func TestAccountIsCheckedAgain(t *testing.T) {
	for name, c := range map[string]struct {
		user, want string
		edits      []string
	}{
		"unchanged":        {"ada", "operator", nil},
		"locked":           {"ada", "ended", []string{"shadow", ":$6", ":!$6"}},
		"new password":     {"ada", "ended", []string{"shadow", "hash", "other"}},
		"expired account":  {"ada", "ended", []string{"shadow", ":7:::", ":7::1:"}},
		"expired password": {"ada", "ended", []string{"shadow", ":20000:", ":0:"}},
		"deleted":          {"ada", "ended", []string{"shadow", "ada:", "eve:", "passwd", "ada:", "eve:"}},
		"other user ID":    {"dora", "ended", []string{"passwd", "4202", "4203"}},
		"denied by PAM":    {"dora", "ended", []string{"luci", "account required pam_permit.so", "account required pam_debug.so acct=perm_denied"}},
		"out of the group": {"ada", "reader", []string{"group", "ada,", ""}},

		"deleted from the directory": {"dora", "reader", []string{"passwd", "dora:", "eve:", "group", ",dora", ""}},
		"unreachable for PAM":        {"dora", "operator", []string{"luci", "account required pam_permit.so", "account required pam_debug.so acct=authinfo_unavail"}},
		"unreachable for NSS":        {"dora", "operator", []string{"passwd", "dora:", "eve:", "group", "cluster:x:4300:finn,ada,dora\n", ""}},

		"deleted, but in a local group":     {"finn", "ended", []string{"passwd", "finn:", "eve:"}},
		"unreachable, but in a local group": {"finn", "operator", []string{"passwd", "finn:", "eve:", "nsswitch.conf", " systemd", ""}},
	} {
		t.Run(name, func(t *testing.T) {
			a := serveAccounts(t, time.Hour)
			s := a.open(c.user)
			a.edit(c.edits...)
			err := s.Check()
			if got := a.standing(s); got != c.want || (err != nil) != (c.want == "ended") {
				t.Errorf("Check = %v, and the login is %s; want %s", err, got, c.want)
			}
		})
	}
}

func TestLoginEndsWithoutARequest(t *testing.T) {
	a := serveAccounts(t, 50*time.Millisecond)
	s := a.open("ada")
	a.edit("shadow", ":$6", ":!$6")
	if !await(func() bool { return a.standing(s) == "ended" }) {
		t.Fatal("the locked account still reaches cmand")
	}
	a.edit("shadow", ":!$6", ":$6")
	if err := s.Check(); !errors.Is(err, login.ErrRevoked) {
		t.Errorf("after the account is unlocked, Check = %v; want %v", err, login.ErrRevoked)
	}
}

// The tally of pam_faillock also counts the failures of other programs, such as sshd.
func TestRecheckKeepsALockout(t *testing.T) {
	a := serveAccounts(t, time.Hour)
	faillock := "pam_faillock.so deny=1 dir=" + a.dir + "/tally\n"
	common := "auth requisite " + strings.Replace(faillock, " ", " preauth ", 1) + "auth [success=1 default=ignore] pam_permit.so\n" +
		"auth [default=die] " + strings.Replace(faillock, " ", " authfail ", 1) + "account required " + faillock
	if err := errors.Join(os.Mkdir(a.dir+"/tally", 0o755), os.WriteFile(a.dir+"/common", []byte(common), 0o644)); err != nil {
		t.Fatal(err)
	}
	a.edit("luci", "auth required", "@include common\naccount include common\nauth required")
	s := a.open("ada")
	refused := func() bool {
		other, err := login.Open(t.Context(), a.dir+"/s", "ada", "secret", "", "192.0.2.2")
		if err == nil {
			other.Close()
		}
		return errors.Is(err, login.ErrRefused)
	}
	a.edit("common", "pam_permit.so", "pam_deny.so")
	if !refused() {
		t.Fatal("the login does not fail")
	}
	a.edit("common", "pam_deny.so", "pam_permit.so")
	if err := s.Check(); err != nil || !refused() {
		t.Errorf("Check = %v; want nil, and that the lockout continues", err)
	}
	a.edit("common", "account required ", "account required pam_deny.so\naccount required ")
	if err := s.Check(); !errors.Is(err, login.ErrRevoked) {
		t.Errorf("after a refusal in the included file, Check = %v; want %v", err, login.ErrRevoked)
	}
}
