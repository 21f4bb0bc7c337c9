package main

import (
	"errors"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// newMailRack returns three nodes with the shipped script. mail(1) and systemctl append their arguments to NODE/calls.
func newMailRack(t *testing.T) (r *rack, shipped string) {
	shipped = content("../../contrib/alert/mail")
	r = newRack(t, map[string]string{"n1/cluster.conf": recommended(3), "n1/shipped": shipped, "n2/shipped": shipped, "n3/shipped": shipped})
	for _, node := range []string{"n1", "n2", "n3"} {
		err := os.Mkdir(node+"/bin", 0o755)
		for _, program := range []string{"mail", "systemctl"} {
			err = errors.Join(err, os.WriteFile(node+"/bin/"+program, []byte("#!/bin/sh\ncat >/dev/null; echo \"$*\" >>"+node+"/calls\n"), 0o755))
		}
		for program := range strings.FieldsSeq("cat mkdir rm wc chmod sync mv uname tr sed") {
			path, lookErr := exec.LookPath(program)
			err = errors.Join(err, lookErr, os.Symlink(path, node+"/bin/"+program))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return r, shipped
}

func TestSetMail(t *testing.T) {
	r, _ := newMailRack(t)
	r.want(0, "--setmail ops@example.com --dry-run", "n3 would send its mail to ops@example.com")
	for _, bad := range []string{"-oQ/tmp", "|id", "/etc/passwd", "a$(id)@example.com", "a@example.com,", "a;b", "`id`"} {
		r.want(1, "--setmail="+bad, "is not a mail address")
	}
	r.want(1, "--setmail a@example.com b@example.com", "commas")
	if calls := content("n1/calls") + content("n1/alert.d/mail"); calls != "" {
		t.Errorf("a dry run or a refused command has changed n1:\n%s", calls)
	}
	for _, address := range []string{"o'brien&co@example.com", "o'brien&co@example.com", "root,ops@example.com"} {
		r.want(0, "--setmail "+address, "n1 sends its mail to "+address, "n2 sends", "n3 sends")
		for _, node := range []string{"n1", "n2", "n3"} {
			calls := content(node + "/calls")
			if !strings.HasPrefix(calls, "--quiet enable --now cmannotifyd\n-s cluster: test message from ") || !strings.HasSuffix(calls, " "+strings.ReplaceAll(address, ",", " ")+"\n") {
				t.Errorf("for %s, %s has run:\n%s", address, node, calls)
			}
			os.Remove(node + "/calls")
		}
	}
}

func TestSetMailNamesTheNodesThatItLeavesOut(t *testing.T) {
	r, shipped := newMailRack(t)
	edited := shipped + "logger mailed\n"
	if err := errors.Join(os.Remove("n3/up"), os.Mkdir("n2/alert.d", 0o755), os.WriteFile("n2/alert.d/mail", []byte(edited), 0o755)); err != nil {
		t.Fatal(err)
	}
	r.want(1, "--setmail root", "n1 sends", "n2: /etc/cluster/alert.d/mail has local changes", "n3: cannot log in")
	if content("n2/alert.d/mail") != edited || content("n2/calls") != "" {
		t.Errorf("n2 has run %q, and has the script:\n%s", content("n2/calls"), content("n2/alert.d/mail"))
	}

	// The manual of 0.10 has set the address with sed.
	os.WriteFile("n2/alert.d/mail", []byte(strings.Replace(shipped, ":=root", ":=old@example.com", 1)), 0o755)
	os.WriteFile("n1/bin/mail", []byte("#!/bin/sh\necho no relay >&2; exit 1\n"), 0o755)
	os.WriteFile("n3/up", []byte("up"), 0o600)
	os.Remove("n3/bin/mail")
	r.want(1, "--setmail root", "n1: the script is installed, but its test message has failed", "no relay", "n2 sends", "n3: it has no mail program")
	if got := content("n3/alert.d/mail"); got != "" {
		t.Errorf("a node without mail(1) has the script:\n%s", got)
	}
}
