package main

import (
	"bytes"
	"errors"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
	"fangnetz/internal/testing/wiretest"
)

func runLuci(args ...string) (status int, stdout, stderr string) {
	var out, errs bytes.Buffer
	status = run(append([]string{"luci"}, args...), &out, &errs)
	return status, out.String(), errs.String()
}

func options(t *testing.T, path, pattern string) []string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return found(string(text), pattern)
}

func found(text, pattern string) []string {
	var all []string
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		all = append(all, m[1])
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// What there is, is in the usage, the page and the completions.
func TestOptionsAreTheSameEverywhere(t *testing.T) {
	prereq.Programs(t, "mandoc")
	_, usage, _ := runLuci("--help")
	want := found(usage, `(?m)^   --([a-z-]+)`)
	if len(want) < 4 {
		t.Fatalf("the usage has %v", want)
	}
	if got := options(t, "../../man/luci.8", `(?m)^\.It Fl (?:\w , Fl )?-([a-z-]+)`); !slices.Equal(got, want) {
		t.Errorf("the page has %v; want %v", got, want)
	}
	if got := options(t, "../../contrib/completion/_luci", `'--([a-z-]+)\[`); !slices.Equal(got, want) {
		t.Errorf("zsh offers %v; want %v", got, want)
	}
	env := found(usage, `\[\$(LUCI_\w+)\]`)
	if got := options(t, "../../contrib/etc/luci", `(?m)^#(LUCI_\w+)=`); !slices.Equal(got, env) {
		t.Errorf("/etc/default/luci has %v; want %v", got, env)
	}
	if got := options(t, "../../man/luci.8", `(?m)^\.It Ev (LUCI_\w+)`); !slices.Equal(got, env) {
		t.Errorf("the page has %v; want %v", got, env)
	}
	if out, err := exec.Command("mandoc", "-T", "lint", "-W", "warning", "../../man/luci.8").CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("mandoc: %v\n%s", err, out)
	}
}

func TestWrongUsage(t *testing.T) {
	for _, args := range [][]string{{"--frob"}, {"start"}, {"login", "root"}, {"login", "--frob"}} {
		if status, stdout, stderr := runLuci(args...); status != 64 || !strings.HasPrefix(stderr, "luci: ") {
			t.Errorf("%q: exit status %d, %q, %q", args, status, stdout, stderr)
		}
	}
	file := filepath.Join(t.TempDir(), "host.pem")
	if err := os.WriteFile(file, []byte("no certificate"), 0o600); err != nil {
		t.Fatal(err)
	}
	if status, _, stderr := runLuci("--certificate", file); status != 1 || !strings.Contains(stderr, file) {
		t.Errorf("without a certificate: exit status %d, %q", status, stderr)
	}
}

func TestLostOutput(t *testing.T) {
	wiretest.FullDisk(t, run, []string{"luci --help", "luci --version"})
}

// The certificate is invalid, so luci ends if it begins to serve logins.
func TestMetricsOpenNoLoginPort(t *testing.T) {
	file := filepath.Join(t.TempDir(), "host.pem")
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err := errors.Join(err, os.WriteFile(file, []byte("no certificate"), 0o600)); err != nil {
		t.Fatal(err)
	}
	l.Close()
	t.Setenv("CMAND_SOCKET", file+".none")
	t.Setenv("LUCI_METRICS", l.Addr().String())
	if status, _, stderr := runLuci("--certificate", file, "--listen", "127.0.0.1:0"); status != 1 || !strings.Contains(stderr, file) {
		t.Errorf("with --listen: exit status %d, %q; want the error of the web interface", status, stderr)
	}
	ended := make(chan string, 1)
	go func() {
		_, _, stderr := runLuci("--certificate", file)
		ended <- stderr
	}()
	for client := (&http.Client{Timeout: 30 * time.Second}); ; {
		select {
		case stderr := <-ended:
			t.Fatalf("luci has ended: %s", stderr)
		case <-time.After(20 * time.Millisecond):
		}
		if reply, err := client.Get("http://" + l.Addr().String() + "/metrics"); err == nil {
			reply.Body.Close()
			break
		}
	}
	syscall.Kill(os.Getpid(), syscall.SIGTERM)
	if stderr := <-ended; !strings.Contains(stderr, "LUCI_LISTEN") {
		t.Errorf("the log does not say how to enable the web interface: %q", stderr)
	}
}
