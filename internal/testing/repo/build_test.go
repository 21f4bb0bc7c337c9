package repo

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// The clone belongs to nobody, and has the Makefile but no programs to compile.
func TestBuildInAnotherUsersClone(t *testing.T) {
	prereq.System(t)
	dir, err := os.MkdirTemp("", "clone") // the owner could not enter the parent of t.TempDir
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	mustRun(t, "cp", "-r", "--parents", "Makefile", "go.mod", "CHANGELOG.md", "contrib/packages", dir)
	run := func(script string) (string, error) {
		cmd := exec.Command("sh", "-ec", "owner='setpriv --reuid nobody --regid nogroup --clear-groups'; "+script)
		cmd.Dir = dir
		cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "GIT_CONFIG_NOSYSTEM=1", "GIT_AUTHOR_NAME=a", "GIT_COMMITTER_NAME=a", "EMAIL=a@example.com"}
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	if out, err := run("ln -sf /bin/true contrib/packages/notices.sh; git init -q; git add .; git commit -qm a; chown -hR nobody: .; chmod 755 ."); err != nil {
		t.Fatal(out, err)
	}
	stops := func(script, remedy string) {
		t.Helper()
		if out, err := run(script); err == nil || strings.Count(out, "\n") != 1 || !strings.Contains(out, remedy) {
			t.Errorf("%s: %v\n%swant one line with %q", script, err, out, remedy)
		}
	}
	works := func(script, want string) {
		t.Helper()
		if out, err := run(script); err != nil || strings.Contains(out, "dubious") || !regexp.MustCompile(want).MatchString(out) {
			t.Errorf("%s: %v\n%swant %s", script, err, out, want)
		}
	}
	for _, goals := range []string{"", "build", "deb", "rpm", "packages", "install DESTDIR=root", "-n", "-n deb", "-n deps-packages packages", "-n demo", "-n test"} {
		stops("make "+goals, "Run make as nobody")
	}
	works("make help clean; make -n deps-packages", `deps.sh build packages`)
	const versioned, build = `main.version=[\d.]+ \([0-9a-f]{8}\)`, "make -s -o clients -o daemons build"
	works("$owner make -n", versioned)
	works("SUDO_UID=$(id -u nobody) make -n", versioned)

	works("mkdir bin dist", "")
	stops("$owner make build", "sudo chown -R nobody '"+dir+"/bin'")
	works("SUDO_UID=$(id -u nobody) "+build+"; $owner "+build, "^$")
	stops("$owner make deb", "sudo chown -R nobody '"+dir+"/dist'")

	works("rm -r .git bin; make -n", `\(unknown\)`)
	stops("setpriv --reuid daemon --clear-groups make", "in a clone of your own")
	stops("mkdir .git; make", "git cannot identify the source")
}

// The trial in docs/try.md must work without a C compiler, and so without the libraries that only root can install.
func TestSimulatorTrial(t *testing.T) {
	prereq.Long(t)
	guide, err := os.ReadFile("docs/try.md")
	if err != nil {
		t.Fatal(err)
	}
	trial := regexp.MustCompile(`(?m)^.*go run ./cmd/cmand simulate.*$`).Find(guide)
	out := mustRun(t, "sh", "-c", "echo down node1 | CC=false "+string(trial))
	if _, after, _ := strings.Cut(out, "fence node1 success"); !strings.Contains(after, "start vm:db on node2") {
		t.Errorf("the trial shows no failover:\n%s", out)
	}
}
