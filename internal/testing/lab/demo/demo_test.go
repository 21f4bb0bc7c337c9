package main

import (
	"bufio"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// TestDemo runs what `make demo KEEP=1` runs, and uses luci from this machine.
func TestDemo(t *testing.T) {
	prereq.Long(t)
	prereq.System(t)
	before := accounts(t)
	demo := exec.Command("go", "run", ".", "-keep", "-bin", "../../../../bin")
	demo.Stderr = os.Stderr
	shell, _ := demo.StdinPipe() // both fail only after Start
	output, _ := demo.StdoutPipe()
	if err := demo.Start(); err != nil {
		t.Fatal(err)
	}
	defer shell.Close()
	story := ""
	for lines := bufio.NewScanner(output); !strings.Contains(story, "This is a shell") && lines.Scan(); {
		story += lines.Text() + "\n"
	}
	t.Log(story)
	login := regexp.MustCompile(`(?s)# ccs --setup .*# ccs_tool update .*# clusvcadm --migrate .*Critical: host2.*neither guest restarted.*both VMs restarted` +
		`.*https://(127\.0\.0\.1:\d+)/.*User name: +(\S+)\nPassword: +(\S+)`).FindStringSubmatch(story)
	if login == nil {
		t.Fatal("the demo lacks a part")
	}
	useLuci(t, login[1], login[2], login[3])

	io.WriteString(shell, "exit\n")
	io.Copy(io.Discard, output)
	if err := demo.Wait(); err != nil {
		t.Errorf("the demo ended with %v", err)
	}
	if c, err := net.Dial("tcp", login[1]); err == nil {
		c.Close()
		t.Error("the port is still open")
	}
	if accounts(t) != before {
		t.Error("the accounts of this machine have changed")
	}
}

func accounts(t *testing.T) (all string) {
	for _, name := range []string{"/etc/passwd", "/etc/shadow", "/etc/group", "/etc/pam.d/luci"} {
		text, err := os.ReadFile(name)
		if err != nil && !os.IsNotExist(err) {
			t.Fatal(err)
		}
		all += string(text)
	}
	return all
}

func useLuci(t *testing.T, address, user, password string) {
	jar, _ := cookiejar.New(nil)
	client := http.Client{Jar: jar, Timeout: time.Minute, Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	logIn := func(password, page string) (int, string) {
		answer, err := client.PostForm("https://"+address+"/login", url.Values{"user": {user}, "password": {password}, "to": {page}})
		if err != nil {
			t.Fatal(err)
		}
		defer answer.Body.Close()
		text, err := io.ReadAll(answer.Body)
		if err != nil {
			t.Fatal(err)
		}
		return answer.StatusCode, string(text)
	}
	for page, want := range map[string]string{"/": "2 of 2 nodes online, 2 of 2 services started", "/configuration": "bmc2"} {
		if status, text := logIn(password, page); status != http.StatusOK || !strings.Contains(text, want) {
			t.Errorf("%s has the status %d; want %q in:\n%s", page, status, want, text)
		}
	}
	if status, text := logIn(password+"x", "/"); status == http.StatusOK || strings.Contains(text, "vm:vm1") {
		t.Errorf("a wrong password gets the status %d:\n%s", status, text)
	}
}
